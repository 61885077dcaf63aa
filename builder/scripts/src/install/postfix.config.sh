#!/bin/sh
# The answers that postfix's own script, which is written in Perl, finds where nobody can be asked
# and the machine has no name yet. An answer of the recipe stays.
set -e
# shellcheck source=/dev/null
. /usr/share/debconf/confmodule

answer() {
    db_fget "$1" seen
    [ "$RET" = true ] || db_set "$1" "$2"
}

if [ -f /etc/postfix/main.cf ]; then
    db_set postfix/main_mailer_type "No configuration"
    exit 0
fi
answer postfix/mailname localdomain
db_get postfix/mailname
answer postfix/destinations "\$myhostname, $RET, localhost, localhost.localdomain, localhost"
answer postfix/procmail false
answer postfix/protocols all
