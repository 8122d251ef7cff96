#!/usr/bin/perl
# Sends each of the six Redis servers 1,000 commands a second. Of a hundred, one is wrong and one is ECHO.
use strict;
use warnings;
use IO::Socket::INET;

$SIG{PIPE} = 'IGNORE';
my $batch = "PING\r\n" x 98 . "WRONG\r\nECHO x\r\n";
my %servers;
while (1) {
    for my $address (map { "10.0.0.$_:6379" } 1 .. 6) {
        my $server = $servers{$address} //= IO::Socket::INET->new(PeerAddr => $address, Timeout => 0.05) or next;
        $server->blocking(0);
        my $answered = sysread $server, my $answers, 1 << 20;
        delete $servers{$address} if (defined $answered && $answered == 0) || !syswrite $server, $batch;
    }
    select undef, undef, undef, 0.1;
}
