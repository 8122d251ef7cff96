# listen.pl PORT: listens, and notes each connection in /mnt/connections. With port 0, the kernel chooses one.
use strict;
use warnings;
use IO::Socket::INET;

my $listener = IO::Socket::INET->new(LocalPort => $ARGV[0], Listen => 8, ReuseAddr => 1) or die "can't listen: $!\n";
while ($listener->accept) {
    open my $notes, '>>', '/mnt/connections' or die "can't note a connection: $!\n";
    print {$notes} "$ARGV[0]\n";
    close $notes;
}
