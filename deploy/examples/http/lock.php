<?php
// Takes a lock over HTTP, through any node that responds. It needs only PHP 8 with its curl extension. Port it to use another
// language. See "Recover from a lost response" in docs/programs/http.md.
//
// Nothing renews in the background, so the work between two renewals must end within 90% of the lease, less one timeout: here, 25 s.
// After "acquire failed", the work never ran. After "renew failed", the lock may have been lost.
//
// If the work ends the script with exit, as after a redirect, or dies of a fatal error, the shutdown function releases the lock. The
// last renewal is then skipped, so call $renew() before exit if you need to know that the lock was held throughout.

const NODES = ['http://127.0.0.1:7314']; // list all nodes here, by IP address
const TIMEOUT = 2;                       // seconds for each request

// Tries the nodes in turn until one gives a definite response. Throws unless that is a success.
function post(string $path, array $fields, float $wait = 0, int &$attempt = 0): array
{
    static $node = 0;
    $end = hrtime(true) / 1e9 + $wait;
    do {
        if ($path === 'acquire') {
            $fields['attempt'] = ++$attempt;
            $fields['wait_ms'] = (int) max(0, ($end - hrtime(true) / 1e9) * 1000);
        }
        $curl = curl_init(NODES[$node] . "/v1/$path");
        curl_setopt_array($curl, [
            CURLOPT_POSTFIELDS => json_encode($fields, JSON_THROW_ON_ERROR),
            CURLOPT_HTTPHEADER => ['Content-Type: application/json'],
            CURLOPT_RETURNTRANSFER => true,       // with TLS, add CURLOPT_CAINFO and your credentials
            CURLOPT_TIMEOUT_MS => TIMEOUT * 1000, // covers the whole request, and closes the connection
        ]);
        $body = curl_exec($curl);
        $status = $body === false ? 0 : curl_getinfo($curl, CURLINFO_RESPONSE_CODE);
        if ($status === 200 && str_starts_with($body, '{')) return json_decode($body, true, flags: JSON_THROW_ON_ERROR);
        if ($status >= 400 && $status < 500 && ($status !== 429 || $path === 'acquire')) break;
        if (curl_errno($curl) !== CURLE_OPERATION_TIMEDOUT) usleep(100_000);
        $node = ($node + 1) % count(NODES);
    } while (hrtime(true) / 1e9 < $end + 5 * TIMEOUT);
    throw new RuntimeException("$path failed: " . ($status ? "HTTP $status $body" : curl_error($curl)), $status);
}

// Calls $work under the lock. Throws if the lock was not acquired, or may have been lost.
function with_lock(array $request, float $wait, callable $work): void
{
    static $releases = null; // for the calls in progress, because exit and fatal errors skip finally
    if ($releases === null) {
        $releases = [];
        register_shutdown_function(function () use (&$releases) {
            foreach ($releases as $release) $release();
        });
    }
    $claim = ['key' => $request['key'], 'claim' => bin2hex(random_bytes(16))];
    [$attempt, $grant, $pid] = [0, null, getmypid()];
    $releases[$claim['claim']] = $release = function () use ($claim, $pid, &$attempt, &$grant) {
        if (getmypid() !== $pid) return; // a forked child must not release its parent's lock
        try {
            isset($grant['token']) ? post('release', $grant) : post('abandon', $claim + ['attempt' => $attempt]);
        } catch (RuntimeException $error) {
            if ($error->getCode() !== 409) error_log($error->getMessage()); // the lease will expire
        }
    };
    try {
        $grant = post('acquire', $claim + $request, $wait, $attempt);
        if (!isset($grant['token'])) throw new RuntimeException('acquire failed: the response has no token');
        $renew = fn () => post('renew', $grant);
        $renew(); // the wait may have used up the lease
        $work($grant, $renew);
        $renew(); // confirms that the lock was held throughout
    } finally {
        unset($releases[$claim['claim']]);
        $release();
    }
}

with_lock(['key' => 'job', 'lease_ms' => 30000], 60, function (array $grant, callable $renew) {
    echo "working with token {$grant['token']}\n";
    $renew(); // between the steps of longer work
});
