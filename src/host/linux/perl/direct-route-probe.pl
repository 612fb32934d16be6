# Prints the targets that respond to a TCP connection from `source`, even with a refusal. Addresses are sockaddrs in hexadecimal.
#   perl direct-route-probe.pl mark=… seconds=… source=… -- TARGET…
# Socket and IO::Select would take ten times as long to load as the check takes.
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AF_INET = 2;
my $ECONNREFUSED = 111;
my $IPPROTO_IP = 0;
my $IPPROTO_IPV6 = 41;
my $IPV6_UNICAST_HOPS = 16;
my $IP_TTL = 2;
my $SOCK_NONBLOCK = 0x800;
my $SOCK_STREAM = 1;
my $SOL_SOCKET = 1;
my $SO_ERROR = 4;
my $SO_MARK = 36;

my ($mark, $seconds, $source) = named_arguments(qw(mark seconds source));
my @targets = @ARGV;
my $family = unpack 'S', pack 'H*', $source;

sub start_connecting {
  my ($target) = @_;
  socket(my $socket, $family, $SOCK_STREAM | $SOCK_NONBLOCK, 0) or die "socket: $!\n";
  setsockopt($socket, $SOL_SOCKET, $SO_MARK, pack('I', $mark)) or die "mark: $!\n";

  # A neighbor with the same IP address as a node of another site must not forward the packet.
  my ($level, $hop_limit) = $family == $AF_INET ? ($IPPROTO_IP, $IP_TTL) : ($IPPROTO_IPV6, $IPV6_UNICAST_HOPS);
  setsockopt($socket, $level, $hop_limit, pack('I', 1)) or die "hop limit: $!\n";

  bind($socket, pack 'H*', $source) or die "bind: $!\n";
  connect($socket, pack 'H*', $target);
  return $socket;
}

my %waiting = map { ($_, start_connecting($_)) } @targets;
while (%waiting) {
  my $writable = '';
  vec($writable, fileno $_, 1) = 1 for values %waiting;
  select(undef, $writable, undef, $seconds) > 0 or last;

  for my $target (grep { vec($writable, fileno $waiting{$_}, 1) } keys %waiting) {
    my $error = unpack 'I', getsockopt(delete $waiting{$target}, $SOL_SOCKET, $SO_ERROR);
    print "$target\n" if $error == 0 || $error == $ECONNREFUSED;
  }
}
