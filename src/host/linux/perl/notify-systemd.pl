# Sends a message to systemd in the name of its parent, since systemd listens only to a service's main process. Without root, it
# uses its own name.
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AF_UNIX = 1;
my $SCM_CREDENTIALS = 2;
my $SOCK_DGRAM = 2;
my $SOL_SOCKET = 1;

my ($sendmsg, $path, $message) = named_arguments(qw(sendmsg socket message));
socket(my $systemd, $AF_UNIX, $SOCK_DGRAM, 0) or die "socket: $!\n";
connect($systemd, pack 'Sa*', $AF_UNIX, $path =~ s/\A@/\0/r) or die "$path: $!\n";

my $vector = pack 'P Q', $message, length $message;
my $credentials = pack 'Q l l l L L', 28, $SOL_SOCKET, $SCM_CREDENTIALS, getppid, $<, $( + 0;
my $header = pack 'x16 P Q P Q x8', $vector, 1, $credentials, length $credentials;
syscall($sendmsg + 0, fileno $systemd, $header, 0) >= 0 or send($systemd, $message, 0) or die "$path: $!\n";
