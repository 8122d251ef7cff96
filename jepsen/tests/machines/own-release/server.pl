#!/usr/bin/perl
# server.pl FILE: `GET /NUMBER` on port 8080 adds the number to the file, and `GET /` prints all of them.
use strict;
use IO::Socket::INET;
$SIG{PIPE} = 'IGNORE';
open my $numbers, '+>>', $ARGV[0] or die $!;
my $listener = IO::Socket::INET->new(LocalPort => 8080, Listen => 1024, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
    my ($number) = <$client> =~ m{^GET /(\d*)};
    while (<$client>) { last if /^\r?$/ }
    seek $numbers, 0, 0;
    syswrite $numbers, "$number\n" or die $! if $number;
    print $client "HTTP/1.0 200 OK\r\n\r\n", $number ? () : <$numbers>;
}
