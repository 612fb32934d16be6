# Sends the packets of the pod network probe. A probe is a new TCP connection, since firewalls pass established flows that they would not
# admit. The handshake tests small packets; one full segment in each direction tests large ones. The other node's kernel responds and
# acknowledges, so a process without CPU time on either side looks like no loss.
#
#   perl probe.pl clock_gettime=… mode=serve -- UNSHARE ADDRESS…
# Creates two network namespaces, listens on the addresses in the first, and prints `ready` with the descriptors of both. Each line of
# standard input is `quiet` or `verbose`, and the targets to probe from the second namespace in every round. It exits when standard
# input closes, and the namespaces vanish with it.
#   perl probe.pl clock_gettime=… mode=probe|connect -- TARGET…
# Runs one round where it was started. `connect` sends no data.
#
# Addresses and targets are sockaddrs in hexadecimal. A round prints a line of TARGET=ok|small|large|refused.
use strict;
BEGIN { $^W = 1 }    # The module warnings takes time and memory to load.
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $CLOCK_MONOTONIC = 1;
my $CLONE_NEWNET = 0x40000000;
my $ECONNREFUSED = 111;
my $EINPROGRESS = 115;
my $IPPROTO_IPV6 = 41;
my $IPPROTO_TCP = 6;
my $IPV6_V6ONLY = 26;
my $MSG_DONTWAIT = 64;
my $MSG_EOR = 128;
my $MSG_NOSIGNAL = 0x4000;
my $SIOCINQ = 0x541B;
my $SIOCOUTQ = 0x5411;
my $SOCK_NONBLOCK = 0x800;
my $SOCK_STREAM = 1;
my $SOL_SOCKET = 1;
my $SO_ERROR = 4;
my $SO_LINGER = 13;
my $TCP_ESTABLISHED = 1;
my $TCP_INFO = 11;
my $TCP_MAXSEG = 2;
my $TCP_NODELAY = 1;

my ($clock_gettime, $mode) = named_arguments(qw(clock_gettime mode));
my $round_seconds = 2;    # Allows one retransmission of a SYN.
my $ack_seconds = 1;      # A segment that had less time does not count as lost.
my $quiet_rounds = 15;    # Even a quiet process prints one round of so many, to show that it runs.
my $accepted_max = 64;    # Connections accepted in one round. Further ones are reset, which their clients count as success.
my $stream = $SOCK_STREAM | $SOCK_NONBLOCK;
my $send_flags = $MSG_DONTWAIT | $MSG_EOR | $MSG_NOSIGNAL;
$| = 1;

sub now {
  my $time = "\0" x 16;
  syscall($clock_gettime + 0, $CLOCK_MONOTONIC, $time);
  my ($seconds, $nanoseconds) = unpack 'q2', $time;
  return $seconds + $nanoseconds / 1e9;
}

sub open_socket {
  my ($address) = @_;
  socket(my $socket, unpack('S', $address), $stream, 0) or return;
  setsockopt($socket, $IPPROTO_TCP, $TCP_NODELAY, 1);
  # SO_LINGER: a reset leaves no entry in TIME_WAIT. Servers of users get an orderly close.
  setsockopt($socket, $SOL_SOCKET, $SO_LINGER, pack 'ii', 1, 0) if $mode ne 'connect';
  return $socket;
}

# Exactly one segment (TCP_MAXSEG): the kernel would pass several as one offloaded packet, whose size virtual devices do not check.
sub send_segment { send($_[0], "\0" x unpack('i', getsockopt($_[0], $IPPROTO_TCP, $TCP_MAXSEG)), $send_flags) }

sub begin_probe {
  my ($target) = @_;
  my $address = pack 'H*', $target;
  my $socket = open_socket($address) or die "socket: $!\n";
  my $error = connect($socket, $address) || $! == $EINPROGRESS ? 0 : $! + 0;
  return { target => $target, socket => $socket, error => $error };
}

sub is_connecting { !$_[0]{error} && !$_[0]{connected} }

sub on_writable {
  my ($probe) = @_;
  return if $probe->{error} = unpack 'i', getsockopt($probe->{socket}, $SOL_SOCKET, $SO_ERROR);
  send_segment($probe->{socket}) if $mode ne 'connect';
  $probe->{connected} = now();
}

# The server sends one byte, then a full segment. No byte at all means that its process is slow.
sub received { queued($_[0], $SIOCINQ) }
sub unacknowledged { queued($_[0], $SIOCOUTQ) }

sub queued {
  my $bytes = pack 'i', 0;
  ioctl($_[0]{socket}, $_[1], $bytes);
  return unpack 'i', $bytes;
}

sub outcome {
  my ($probe) = @_;
  return $probe->{error} == $ECONNREFUSED ? 'refused' : 'small' if !$probe->{connected};
  return 'ok' if $mode eq 'connect' || now() - $probe->{connected} < $ack_seconds;
  return 'ok' if unpack('C', getsockopt($probe->{socket}, $IPPROTO_TCP, $TCP_INFO)) != $TCP_ESTABLISHED;    # The server has reset it
  return unacknowledged($probe) || received($probe) == 1 ? 'large' : 'ok';
}

sub round_line { join(' ', map { "$_->{target}=" . outcome($_) } @_) . "\n" }

# Advances the probes, and returns those of the handles that are readable.
sub wait_for {
  my ($seconds, $probes, @handles) = @_;
  my ($readable, $writable) = ('', '');
  my @connecting = grep { is_connecting($_) } @$probes;
  vec($readable, fileno $_, 1) = 1 for @handles;
  vec($writable, fileno $_->{socket}, 1) = 1 for @connecting;
  select($readable, $writable, undef, $seconds < 0 ? 0 : $seconds) > 0 or return;
  on_writable($_) for grep { vec($writable, fileno $_->{socket}, 1) } @connecting;
  return grep { vec($readable, fileno $_, 1) } @handles;
}

sub one_round {
  my @probes = map { begin_probe($_) } @ARGV;
  my $is_done = sub { $_->{error} || $_->{connected} && ($mode eq 'connect' || !unacknowledged($_) && received($_) > 1) };
  my $end = now() + $round_seconds;
  wait_for(0.01, \@probes) while now() < $end && grep { !$is_done->() } @probes;
  wait_for(0, \@probes);
  print round_line(@probes);
}

sub new_namespace {
  syscall($_[0] + 0, $CLONE_NEWNET) == 0 or die "unshare: $!\n";
  open(my $namespace, '<', '/proc/self/ns/net') or die "/proc/self/ns/net: $!\n";
  return $namespace;
}

sub listen_on {
  my $address = pack 'H*', $_[0];
  my $socket = open_socket($address) or die "socket: $!\n";
  setsockopt($socket, $IPPROTO_IPV6, $IPV6_V6ONLY, 1) if length $address > 16;
  bind($socket, $address) and listen($socket, 4096) or die "listen: $!\n";
  return $socket;
}

sub serve {
  my ($unshare, @addresses) = @ARGV;
  my $server = new_namespace($unshare);
  my @listeners = map { listen_on($_) } @addresses;
  my $client = new_namespace($unshare);
  print 'ready ', fileno $server, ' ', fileno $client, "\n";
  # As in executor.pl: a signal to the whole process group is for the agent.
  $SIG{$_} = 'IGNORE' for qw(HUP INT TERM);
  my ($input, $style, $silent, $end, @targets, @probes, @accepted, @older) = ('', 'quiet', 0, now() + $round_seconds);
  while (1) {
    my $is_over = now() >= $end;
    for my $handle (wait_for($end - now(), \@probes, \*STDIN, @listeners)) {
      if (fileno $handle == 0) {
        sysread(STDIN, $input, 65536, length $input) or exit;
        ($style, @targets) = split ' ', $1 while $input =~ s/^(.*)\n//;
        $end = now() if !@probes;
      } elsif (accept(my $socket, $handle)) {
        next if @accepted >= $accepted_max;
        send($socket, "\0", $send_flags);
        send_segment($socket);
        push @accepted, $socket;
      }
    }
    next if !$is_over;
    my $line = round_line(@probes);
    if (@probes && ($style eq 'verbose' || $line =~ /=(?!ok)/ || ++$silent == $quiet_rounds)) {
      print $line;
      $silent = 0;
    }
    # Each accepted connection stays open for at least one round.
    @older = splice @accepted;
    @probes = map { begin_probe($_) } @targets;
    $end = now() + $round_seconds;
  }
}

$mode eq 'serve' ? serve() : one_round();
