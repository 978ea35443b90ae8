#include "lq_help.h"

#include "lq_flags.h"
#include "lq_output.h"

#include <stdio.h>
#include <string.h>

#define COLUMNS     80 /* terminal width */
#define OPTION_TEXT 26 /* column where option descriptions start */
#define EXIT_TEXT   9

/* Prints `text` word-wrapped and indented to column `begin`. The first line already has `used`
 * columns of output. */
static void print_text(const char *text, int begin, int used)
{
    if (used >= begin) {
        (void)putchar('\n');
        used = 0;
    }
    while (*text != '\0') {
        int len = (int)strlen(text), room = COLUMNS - begin;
        if (len > room) {
            len = room;
            while (text[len] != ' ') { /* every word is shorter than a line */
                len--;
            }
        }
        (void)printf("%*s%.*s\n", begin - used, "", len, text);
        text += len + (text[len] == ' ');
        used = 0;
    }
}

static void print_options(unsigned set)
{
    (void)printf("\nOptions:\n");
    for (const struct lq_cli_option *option = lq_cli_options; option->name != NULL; option++) {
        if ((option->set & set) != 0) {
            const char *value = option->value == NULL ? "" : option->value;
            int used = printf("  --%s%s%s", option->name, value[0] == '\0' ? "" : " ", value);
            print_text(option->help, OPTION_TEXT, used);
        }
    }
}

static void print_exit_codes(void)
{
    (void)printf("\nExit codes:\n");
    for (const struct lq_exit_row *row = lq_exit_table; row->code != NULL; row++) {
        print_text(row->text, EXIT_TEXT, printf("  %s", row->code));
    }
}

static void print_loquet(void)
{
    (void)printf("usage: loquet COMMAND [OPTION]... [ARGUMENT]...\n"
                 "\n"
                 "Distributed locks with queues, leases and fencing tokens, served by loquetd.\n"
                 "\n"
                 "Commands:\n");
    for (const struct lq_cli_command *command = lq_cli_commands; command->name != NULL; command++) {
        if (!command->is_hidden) {
            (void)printf("  %-14s %s\n", command->name, command->summary);
        }
    }
    print_options(~0U);
    (void)printf(
        "\n"
        "A key is 1 to 1024 bytes of UTF-8. A TIME is in seconds, or has a unit: 30s, 10m,\n"
        "2h. IPv6 addresses go in brackets: [::1]:7311.\n"
        "Run loquet COMMAND --help for details on a command.\n"
        "\n"
        "Configuration files:\n"
        "  endpoints, admin, lease, wait, name, json, ca, cert and key can be set in\n"
        "  ~/.config/loquet/loquet.conf ($XDG_CONFIG_HOME) and in /etc/loquet/loquet.conf,\n"
        "  as key = value; e.g. endpoints = \"10.0.0.1,10.0.0.2\"; lease = 60; json = true;\n"
        "  Options take precedence, then environment variables (LOQUET_ENDPOINTS etc.),\n"
        "  then the user file, then the system file. --config or LOQUET_CONFIG selects\n"
        "  one file instead of both.\n");
    print_exit_codes();
}

static void print_command(const struct lq_cli_command *command)
{
    (void)printf("usage: loquet %s [OPTION]...%s%s\n\n%s.\n%s", command->name,
                 command->usage[0] == '\0' ? "" : " ", command->usage, command->summary,
                 command->details);
    print_options(command->options);
}

enum lq_exit lq_help_print(const struct lq_cli_command *command)
{
    if (command == NULL) {
        print_loquet();
    } else {
        print_command(command);
    }
    return lq_out_end();
}
