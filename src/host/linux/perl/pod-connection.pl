# Relays a TCP connection to a port in a pod's network over fd 3. Each side may half-close; EOF is a frame of its own
# (src/protocols/streams/explicit-eof.ts). Without one the connection is broken and the pod's server sees a reset, also if the agent or
# this process is killed: the kernel resets the socket unless both sides have closed.
#
#   perl pod-connection.pl setns=… prctl=… network=… -- ADDRESS…
# `network` is a network namespace file, or empty. Each address is a sockaddr in hex, and the first that accepts is used. stderr closes
# empty once connected; otherwise it has the error.
use 5.012;    # Implies strict without loading it.
BEGIN { $^W = 1 }    # As the module warnings, which takes time and memory to load.
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $EAGAIN = 11;
my $ECONNRESET = 104;
my $EINTR = 4;
my $IPPROTO_TCP = 6;
my $MSG_DONTWAIT = 64;
my $MSG_NOSIGNAL = 0x4000;
my $PR_SET_PDEATHSIG = 1;
my $SHUT_WR = 1;
my $SIGKILL = 9;
my $SOCK_STREAM = 1;
my $SOL_SOCKET = 1;
my $SO_KEEPALIVE = 9;
my $SO_LINGER = 13;
my $TCP_KEEPIDLE = 4;
my $TCP_KEEPINTVL = 5;
my $TCP_NODELAY = 1;

my ($setns, $prctl, $network) = named_arguments(qw(setns prctl network));
my @addresses = @ARGV;
my $piece = 65536;
my $at_once = $MSG_DONTWAIT | $MSG_NOSIGNAL;

sub refuse { print STDERR @_; exit 1 }

# If the agent dies without sending EOF, the peer must not see one.
syscall($prctl + 0, $PR_SET_PDEATHSIG, $SIGKILL);
open(my $agent, '+<&=', 3) or refuse("descriptor 3: $!");
if ($network ne '') {
  open(my $space, '<', $network) or refuse('the pod no longer exists');
  syscall($setns + 0, fileno $space, 0) == 0 or refuse("setns: $!");
}

my ($server, $refusal);
for my $address (map { pack 'H*', $_ } @addresses) {
  last if socket($server, unpack('S', $address), $SOCK_STREAM, 0) && connect($server, $address);
  $refusal //= lc $!;
  undef $server;
}
refuse($refusal) if !$server;

setsockopt($server, $IPPROTO_TCP, $TCP_NODELAY, 1);
setsockopt($server, $SOL_SOCKET, $SO_LINGER, pack 'ii', 1, 0);    # Closing sends a reset
# When a pod is deleted, its address may go before the rest of its response has arrived. Only a probe ends that connection.
setsockopt($server, $SOL_SOCKET, $SO_KEEPALIVE, 1);
setsockopt($server, $IPPROTO_TCP, $TCP_KEEPIDLE, 10);
setsockopt($server, $IPPROTO_TCP, $TCP_KEEPINTVL, 1);
close STDERR;

my ($frames, $to_server, $to_agent) = ('', '', '');
my ($agent_ended, $server_ended, $stopped_reading, $was_reset);

sub read_frames {
  sysread($agent, $frames, $piece, length $frames) or exit 1;
  while (length $frames >= 5 && length $frames >= 5 + unpack 'xN', $frames) {
    my ($channel, $bytes) = unpack 'CN/a*', $frames;
    substr($frames, 0, 5 + length $bytes) = '';
    if ($channel == 255) { $agent_ended = 1 }
    elsif (!$stopped_reading) { $to_server .= $bytes }
  }
}

sub read_response {
  my $count = sysread($server, my $bytes, $piece);
  return if !defined $count && $! == $EINTR;
  if ($count) { $to_agent = pack 'CN/a*', 0, $bytes }
  else {
    $was_reset ||= !defined $count;
    $to_agent = pack 'CNC', 255, 1, $was_reset ? 3 : 0;
    $server_ended = 1;
  }
}

# False when nothing more can be sent.
sub give {
  my ($socket, $bytes) = @_;
  my $sent = send $socket, $$bytes, $at_once;
  substr($$bytes, 0, $sent // 0) = '';
  return defined $sent || $! == $EINTR || $! == $EAGAIN;
}

until ($server_ended && $to_agent eq '' && ($was_reset || $agent_ended && $to_server eq '')) {
  my ($readable, $writable) = ('', '');
  vec($readable, fileno $agent, 1) = 1 if !$agent_ended && $to_server eq '';
  vec($readable, fileno $server, 1) = 1 if !$server_ended && $to_agent eq '';
  vec($writable, fileno $agent, 1) = 1 if $to_agent ne '';
  vec($writable, fileno $server, 1) = 1 if $to_server ne '';
  select($readable, $writable, undef, undef) > 0 or next;

  read_response() if vec $readable, fileno $server, 1;
  read_frames() if vec $readable, fileno $agent, 1;
  give($agent, \$to_agent) or exit 1 if vec $writable, fileno $agent, 1;
  if (vec($writable, fileno $server, 1) && !give($server, \$to_server)) {
    # The server has stopped reading, but its response may still be in flight.
    $was_reset = $! == $ECONNRESET;
    $stopped_reading = 1;
    $to_server = '';
  }
  shutdown($server, $SHUT_WR) if $agent_ended && $to_server eq '';
}
setsockopt($server, $SOL_SOCKET, $SO_LINGER, pack 'ii', 0, 0);
