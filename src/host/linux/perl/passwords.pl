# Checks passwords against crypt(3) hashes for haproxy, whose threads must not wait for that.
#   perl passwords.pl socket=… user=…: `user` is haproxy's name or uid. Writes `ready` to descriptor 3.
# A connection sends the line `NAMESPACE HASH HEX_PASSWORD`. It gets `yes` or `no`, or is closed without a verdict. Each namespace has
# one process at a time, so its costly hashes and its floods of wrong passwords delay only its own logins.
use strict;
use warnings;
use POSIX qw(WNOHANG);
use Socket;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $queue_max = 100;    # Waiting connections of a namespace. More get no verdict.
my $seconds_max = 20;   # For one hash. A slower one gets no verdict.
my $poll_seconds = 0.005;

my ($path, $user) = named_arguments(qw(socket user));
my ($uid, $gid) = $user =~ /^\d+$/ ? ($user, $user) : (getpwnam $user)[2, 3];
defined $uid or die "no user $user\n";

# The rename replaces the socket of an earlier version without a gap.
umask 077;
unlink "$path.new";
socket(my $listener, PF_UNIX, SOCK_STREAM, 0) or die "socket: $!\n";
bind($listener, sockaddr_un("$path.new")) and listen($listener, SOMAXCONN) or die "listen: $!\n";
chown($uid, $gid, "$path.new") and rename("$path.new", $path) or die "$path: $!\n";

$) = "$gid $gid";
POSIX::setgid($gid) and POSIX::setuid($uid) or die "setuid: $!\n";
$SIG{PIPE} = 'IGNORE';

my %queues;    # By namespace. The first entry is being checked.
my %running;   # The namespace of each child process.

sub start {
  my ($namespace) = @_;
  my (undef, $hash, $hex) = split ' ', $queues{$namespace}[0]{request};
  my $pid = fork // return finish($namespace, '');
  return $running{$pid} = $namespace if $pid;

  alarm $seconds_max;
  POSIX::nice(10);
  my $computed = crypt(pack('H*', $hex // ''), $hash) // '';
  POSIX::_exit($computed eq $hash ? 0 : 1);
}

# A browser sends many requests with the same password at once.
sub finish {
  my ($namespace, $verdict) = @_;
  my $queue = $queues{$namespace};
  my $request = $queue->[0]{request};
  for my $client (grep { $_->{request} eq $request } @$queue) {
    syswrite $client->{socket}, $verdict;
    shutdown $client->{socket}, SHUT_RDWR;
  }

  @$queue = grep { $_->{request} ne $request } @$queue;
  @$queue ? start($namespace) : delete $queues{$namespace};
}

sub take {
  accept(my $socket, $listener) or return;
  setsockopt($socket, SOL_SOCKET, SO_RCVTIMEO, pack 'l!l!', 1, 0);
  my $request = readline($socket) // return;
  my ($namespace) = $request =~ /^(\S+) \S+ \w*\n/ or return;

  my $queue = $queues{$namespace} //= [];
  return if @$queue >= $queue_max;
  push @$queue, { socket => $socket, request => $request };
  start($namespace) if @$queue == 1;
}

POSIX::write(3, "ready\n", 6);
POSIX::close(3);
vec(my $listening = '', fileno $listener, 1) = 1;
for (;;) {
  take() if select(my $readable = $listening, undef, undef, %running ? $poll_seconds : undef) > 0;
  while ((my $pid = waitpid -1, WNOHANG) > 0) {
    finish(delete $running{$pid}, $? == 0 ? "yes\n" : $? == 1 << 8 ? "no\n" : '');
  }
}
