# shellcheck shell=bash
# Each member keeps its own numbers, so a reader asks them all.
write() { curl -fsS "http://$1:8080/$2"; }
read_all() { curl -fsS --fail-early 'http://10.0.0.[1-3]:8080/'; }
