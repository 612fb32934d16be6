# A TCP load balancer from 127.0.0.1 to a port of the local cluster's nodes, over the peers whose API is ready; for the API also one
# port per peer. It runs in the bridge's namespace, with listening sockets from the root namespace, from which nothing else in the
# cluster's network is reachable.
# `perl balancer.pl LISTENERS ADDRESS PORT SOCKET …`: LISTENERS descriptors from 3 on, the first for all peers, then one per peer.
# Three arguments per peer: its address, its port, and the unencrypted socket that reports its API's readiness. If standard input is a
# socket, it exits with the process at the other end.
# Every byte between kubectl and a peer passes through twice, so this is a small program that wakes up quickly. Peers are checked only
# when a connection arrives, so an idle cluster costs nothing.
use strict;
use warnings;
use Errno qw(EAGAIN ECONNREFUSED EINPROGRESS EINTR);
use IO::Handle;
use POSIX ();
use Socket qw(:DEFAULT IPPROTO_TCP TCP_NODELAY);

my $fresh = 0.25;      # Seconds for which the peers' responses are cached.
my $timeout = 0.7;     # How long a peer may take to answer.
my $grace = 0.02;      # How long the others are waited for when the first has answered, so that connections spread over all.
my $reach = 0.4;       # How long a peer may take to accept a connection while others are left.
my $piece = 65536;

my ($listeners, @rest) = @ARGV;
my @peers;
while (my ($address, $port, $socket) = splice @rest, 0, 3) {
  push @peers, { api => pack_sockaddr_in($port, inet_aton($address)), socket => $socket, is_ready => 0 };
}

# By descriptor: each socket's role and its pending output.
my (%listener, %check, %stream);
my ($reads, $writes) = ('', '');
my @waiting;            # Clients whose peer is not chosen yet.
my @connecting;         # The latest connections to peers, each with the time by which it must stand.
my $round;              # When the peers were asked, and when the first was ready.
my $round_ended = -1;      # When the last round ended.
my $turn = 0;

sub now { return (POSIX::times())[0] / 100; }

sub prepare {
  my ($socket) = @_;
  $socket->blocking(0);
  setsockopt($socket, IPPROTO_TCP, TCP_NODELAY, 1);
}

# Connects a client to the first of some peers, or to the next if that refuses. `unsent` is what the client has already sent.
sub join_peer {
  my ($client, $unsent, @instead) = @_;
  my $socket;
  do {
    return if !@instead;
    socket($socket, PF_INET, SOCK_STREAM, 0) or return;
    prepare($socket);
  } until connect($socket, (shift @instead)->{api}) || $! == EINPROGRESS;
  my $server = { socket => $socket, unsent => $unsent, id => fileno $socket, other => $client, instead => \@instead };
  push @connecting, [now() + $reach, $server] if @instead;
  $client->{other} = $server;
  for ($client, $server) { $stream{ $_->{id} } = $_; vec($reads, $_->{id}, 1) = $_->{is_ended} ? 0 : 1 }
  vec($writes, $server->{id}, 1) = $unsent ne '' || $client->{is_ended} ? 1 : 0;
}

sub part {
  my ($one) = @_;
  for ($one, $one->{other}) {
    vec($reads, $_->{id}, 1) = vec($writes, $_->{id}, 1) = 0;
    delete $stream{ $_->{id} };
    close $_->{socket};
  }
  delete $one->{other}{other};
  delete $one->{other};
}

# Handles a failed connection. A peer that refused has received nothing, so another one may serve the client.
sub fail {
  my ($one) = @_;
  my $was_refused = $! == ECONNREFUSED;
  return part($one) if !$was_refused || !@{ $one->{instead} // [] };
  for ($one, $one->{other}) {
    vec($reads, $_->{id}, 1) = vec($writes, $_->{id}, 1) = 0;
    delete $stream{ $_->{id} };
  }
  close $one->{socket};
  join_peer(delete $one->{other}, $one->{unsent}, @{ $one->{instead} });
}

# Skips unresponsive peers: a Service may be reachable only on the nodes with its pods, and the others drop packets. Returns the
# seconds until the next deadline.
sub pass_over_silent {
  while (@connecting) {
    my ($until, $server) = @{ $connecting[0] };
    my $left = $until - now();
    return $left if $left > 0;
    shift @connecting;
    next if !$server->{other} || getpeername $server->{socket};
    $! = ECONNREFUSED;
    fail($server);
  }
  return;
}

# Writes what it can. While data is pending, nothing more is read from the other side.
sub send_on {
  my ($to) = @_;
  my $sent = syswrite $to->{socket}, $to->{unsent};
  return fail($to) if !defined $sent && $! != EAGAIN && $! != EINTR;
  substr($to->{unsent}, 0, $sent // 0, '');
  my $is_left = $to->{unsent} ne '';
  vec($writes, $to->{id}, 1) = $is_left ? 1 : 0;
  vec($reads, $to->{other}{id}, 1) = $is_left || $to->{other}{is_ended} ? 0 : 1;
  finish($to) if !$is_left && $to->{other}{is_ended};
}

# Handles EOF from one side. Both are closed after EOF from both.
sub finish {
  my ($to) = @_;
  return part($to) if $to->{is_ended} && $to->{other}{unsent} eq '';
  shutdown $to->{socket}, 1;
}

sub pass_on {
  my ($from) = @_;
  my $to = $from->{other};
  my $got = sysread $from->{socket}, $to->{unsent}, $piece, length $to->{unsent};
  return send_on($to) if $got;
  return if !defined $got && ($! == EAGAIN || $! == EINTR);
  return fail($from) if !defined $got;
  $from->{is_ended} = 1;
  vec($reads, $from->{id}, 1) = 0;
  finish($to) if $to->{unsent} eq '';
}

sub check_peers {
  $round = { began => now() };
  for my $peer (@peers) {
    $peer->{is_ready} = 0;
    socket(my $socket, PF_UNIX, SOCK_STREAM, 0) or next;
    $socket->blocking(0);
    connect($socket, sockaddr_un($peer->{socket})) and syswrite($socket, "GET /readyz HTTP/1.0\r\n\r\n") or next;
    $check{ fileno $socket } = { socket => $socket, peer => $peer };
    vec($reads, fileno $socket, 1) = 1;
  }
}

sub take_response {
  my ($id) = @_;
  my $check = $check{$id};
  my $got = sysread $check->{socket}, my $response, 4096;
  return if !defined $got && $! == EAGAIN;
  delete $check{$id};
  vec($reads, $id, 1) = 0;
  close $check->{socket};
  return if !$got || $response !~ m{^HTTP/1\.\d 200 };
  $check->{peer}{is_ready} = 1;
  $round->{first} //= now();
}

# Seconds until the waiting clients are served; 0 if they can be served now.
sub left_to_wait {
  return 0 if !%check;
  my $until = defined $round->{first} ? $round->{first} + $grace : $round->{began} + $timeout;
  my $left = $until - now();
  return $left > 0 ? $left : 0;
}

# The ready peers in round-robin order, or all if none is known to be ready. The others follow, since one may just have responded late.
sub choose {
  my @ready = grep { $_->{is_ready} } @peers;
  my @others = grep { !$_->{is_ready} } @peers;
  (@ready, @others) = @peers if !@ready;
  my $first = $turn++ % @ready;
  return @ready[$first .. $#ready, 0 .. $first - 1], @others;
}

sub end_round {
  for my $id (keys %check) { vec($reads, $id, 1) = 0; close delete($check{$id})->{socket} }
  ($round, $round_ended) = (undef, now());
  join_peer($_, '', choose()) for splice @waiting;
}

sub accept_client {
  my ($listener) = @_;
  accept(my $client, $listener->{socket}) or return;
  prepare($client);
  $client = { socket => $client, unsent => '', id => fileno $client };
  return join_peer($client, '', $peers[$listener->{number} - 1]) if $listener->{number} > 0;
  return join_peer($client, '', choose()) if !$round && now() - $round_ended < $fresh;
  push @waiting, $client;
  check_peers() if !$round;
}

$SIG{PIPE} = 'IGNORE';
for my $number (0 .. $listeners - 1) {
  open(my $socket, '+<&=', 3 + $number) or die "descriptor: $!\n";
  $listener{ 3 + $number } = { socket => $socket, number => $number };
  vec($reads, 3 + $number, 1) = 1;
}
vec($reads, 0, 1) = 1 if -S STDIN;
for (;;) {
  my $left = $round ? left_to_wait() : undef;
  if (defined $left && $left == 0) { end_round(); next }
  my $due = pass_over_silent();
  $left = $due if defined $due && (!defined $left || $due < $left);
  my $count = select(my $readable = $reads, my $writable = $writes, undef, $left);
  next if $count <= 0;
  my $bits = unpack 'b*', $writable;
  for (my $id = index $bits, '1'; $id >= 0; $id = index $bits, '1', $id + 1) { send_on($stream{$id}) if $stream{$id} }
  $bits = unpack 'b*', $readable;
  for (my $id = index $bits, '1'; $id >= 0; $id = index $bits, '1', $id + 1) {
    if ($stream{$id}) { pass_on($stream{$id}) }
    elsif ($check{$id}) { take_response($id) }
    elsif ($listener{$id}) { accept_client($listener{$id}) }
    elsif ($id == 0) { exit }
  }
}
