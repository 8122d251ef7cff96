# listen.pl PORT|udp:PORT|PATH: listens, and notes each connection in /mnt/connections. With port 0, the kernel chooses one.
use strict;
use warnings;
use IO::Socket::INET;
use IO::Socket::UNIX;

if ($ARGV[0] =~ /^udp:(\d+)$/) {
    my $receiver = IO::Socket::INET->new(LocalPort => $1, Proto => 'udp') or die "can't listen: $!\n";
    sleep;
}
my $is_path = $ARGV[0] =~ m{^/};
unlink $ARGV[0] if $is_path;
my $listener = $is_path
    ? IO::Socket::UNIX->new(Local => $ARGV[0], Listen => 8)
    : IO::Socket::INET->new(LocalPort => $ARGV[0], Listen => 8, ReuseAddr => 1);
$listener or die "can't listen: $!\n";
while ($listener->accept) {
    open my $notes, '>>', '/mnt/connections' or die "can't note a connection: $!\n";
    print {$notes} "$ARGV[0]\n";
    close $notes;
}
