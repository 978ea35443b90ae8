package loquet;

import java.util.List;
import java.util.Optional;
import loquet.internal.wire.Text;

/**
 * The result of a holder query, with slots, items and reservations.
 *
 * @param status the holder, and the numbers of holders and waiters
 * @param slots the holder's slots in ascending order, or empty without a pool
 * @param items their items, or empty unless the server knows them all
 * @param reservation an operator's reason, if the key has reservations and no holder. The holder then stands for the first one, and its
 *     identity is the operator's
 */
public record HolderDetails(KeyStatus status, List<Integer> slots, List<String> items, Optional<String> reservation) {
    /** Copies the lists. */
    public HolderDetails {
        slots = List.copyOf(slots);
        items = List.copyOf(items);
    }

    /** Returns a description that is safe to print: that of the holder, or one such as "alice, who reserved gpu0: broken fan". */
    @Override
    public String toString() {
        return status.holder().map(holder -> reservation.map(reason -> describe(holder, reason)).orElseGet(holder::toString))
                .orElse("nobody");
    }

    private String describe(Holder holder, String reason) {
        String what = !items.isEmpty() ? items.get(0) : !slots.isEmpty() ? "slot " + slots.get(0) : "the key";
        // The name may have only the start of the reason. If there is room, the name that the operator chose follows it.
        int reasonAt = holder.name().indexOf(": " + reason);
        String rest = reasonAt < 0 ? ": " + reason : holder.name().substring(reasonAt);
        return Text.printable(holder.identity() + ", who reserved " + what + rest);
    }
}
