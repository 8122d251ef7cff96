#!/usr/bin/perl
# A webhook receiver for Alertmanager. It appends the name and the node of each page to /var/log/pages.
use strict;
use warnings;
use IO::Socket::INET;

my $listener = IO::Socket::INET->new(LocalAddr => '127.0.0.1:9099', Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
    my $length = 0;
    while (my $line = <$client>) {
        last if $line =~ /^\r?$/;
        $length = $1 if $line =~ /^content-length: (\d+)/i;
    }
    read $client, my $body, $length;
    my ($name) = $body =~ /"alertname":"([^"]*)"/;
    my ($node) = $body =~ /"node":"([^"]*)"/;
    open my $pages, '>>', '/var/log/pages' or die $!;
    print $pages $name, ' ', $node // '-', "\n";
    close $pages;
    print $client "HTTP/1.0 200 OK\r\n\r\n";
}
