# Fences pods that must never run twice when this node's lease expires and no agent stops them, since other nodes then start them.
# `perl lease-guard.pl SOCKET AWAY PODS SECONDS ALONE UMOUNT2`
#   SOCKET   reports the remaining lease time
#   AWAY     AWAY.uptime holds the end (uptime, ms) of the downtime announced by a clean daemon stop
#   PODS     is a directory with a file per pod that names its cgroup; a second line is added if any of its processes were killed
#            POD.leases lists the volumes whose replica leases stand in for the node's; leases.sock beside PODS reports those
#            POD.mounts lists the directories, separated by NUL, in which the pod's attached volumes are mounted
#            POD.spared: the pod has outlived the node's lease, and needs the replica leases until the agent removes this file
#   SECONDS  the grace period after the lease is lost
#   ALONE    while this file exists no other node can start anything, which is as good as a lease
#   UMOUNT2  the number of that system call
# Writes a line to fd 3 once it is watching, and exits on SIGTERM.
use strict;
BEGIN { $^W = 1 }    # As the module warnings, which takes time and memory to load.
require(__FILE__ =~ s{[^/]+$}{shared/mounts.pl}r);

my $AF_UNIX = 1;
my $MNT_DETACH = 2;
my $SOCK_NONBLOCK = 0x800;
my $SOCK_STREAM = 1;
my $UMOUNT_NOFOLLOW = 8;
my $WNOHANG = 1;

my ($socket, $away, $pods_dir, $grace, $alone, $umount2) = @ARGV;
$away .= '.uptime';      # AWAY itself holds a wall time, which may step.
my $poll_interval = 1;   # In seconds. A check also runs exactly when the lease expires.
my $timeout = 1;         # Of a query. It never extends beyond the end of the lease.
my $last_timeout = 0.1;  # Of the query at expiry: a frozen daemon accepts it, and never replies.
my $first_lease = 4;     # No lease that an earlier guard knew of lasts longer.
my $alone_lease = 3.8;   # From the last moment at which this node was the only voter.
my $away_margin = 10;    # A pod must stop here well before other nodes start it.

my $connection;          # Stays open: accepting a connection costs the daemon more than a reply.
my $was_gone = 0;        # Nobody listened on the socket: the daemon had exited.
my $returned_from = '';  # What AWAY held when the next daemon had a lease: that downtime is over.

my $feed;                # See src/storage/replication/leases/lease-feed.ts.
my $feed_text = '';      # Its incomplete last line.
my %replica_lease;       # When the replica lease of each volume ends.
my $never = 9**9**9;
my $next_expiry = $never;    # Of the replica leases that spared pods run on.

my %unmounting;          # The process that unmounts each mount point.

# In seconds, including time spent suspended.
sub now { return (split ' ', first_line('/proc/uptime'))[0]; }

# Remaining lease in seconds from the time of the request; undefined on timeout.
sub remaining {
  my ($until) = @_;
  my $response;
  eval {
    # The listen backlog may be full.
    local $SIG{ALRM} = sub { die "late\n" };
    alarm $timeout;
    # The daemon closes the connection when it exits or times out.
    $response = response_of($connection, $until) if $connection;
    if (!defined $response && now() < $until) {
      $connection = connected() or $was_gone = 1;
      $response = response_of($connection, $until) if $connection;
    }
    alarm 0;
  };
  alarm 0;
  # A late reply must not be mistaken for the next one.
  $connection = undef if !defined $response;
  return defined $response ? $response / 1000 : undef;
}

sub connected {
  socket(my $new, $AF_UNIX, $SOCK_STREAM, 0) or return;
  return connect($new, pack('SZ*', $AF_UNIX, $socket)) ? $new : undef;
}

sub response_of {
  my ($daemon, $until) = @_;
  local $SIG{PIPE} = 'IGNORE';
  defined syswrite($daemon, "GET /lease HTTP/1.1\r\nHost: kontiki\r\n\r\n") or return;
  my $text = '';
  while (has_more($daemon, $until) && sysread($daemon, $text, 4096, length $text)) {
    return $1 if $text =~ /"remainingMs":(\d+)\}/;
  }
  return;
}

# Whether the daemon writes or closes the connection before the deadline.
sub has_more {
  my ($daemon, $until) = @_;
  my $left = $until - now();
  my $sockets = '';
  vec($sockets, fileno($daemon), 1) = 1;
  return select($sockets, undef, undef, $left > 0 ? $left : 0) > 0;
}

sub first_line {
  my ($file) = @_;
  open(my $handle, '<', $file) or return '';
  my $line = <$handle> // '';
  chomp $line;
  return $line;
}

# Sends SIGKILL to all processes of a cgroup and of those below it; returns how many.
sub stop {
  my ($cgroup) = @_;
  my $count = 0;
  if (open(my $processes, '<', "$cgroup/cgroup.procs")) {
    while (my $pid = <$processes>) { chomp $pid; $count += kill 'KILL', $pid if $pid }
  }
  opendir(my $entries, $cgroup) or return $count;
  for my $name (readdir $entries) { $count += stop("$cgroup/$name") if $name !~ /^\./ && -d "$cgroup/$name" }
  return $count;
}

# Records the kill, which the agent would otherwise take for a crash.
sub note {
  my ($file) = @_;
  my $cgroup = first_line($file);
  open(my $handle, '>', "$file.new") or return;
  print $handle "$cgroup\nstopped\n";
  close $handle and rename("$file.new", $file);
}

# The mount points at or below these directories.
sub mounts_in {
  my (@dirs) = @_;
  # Without the table, the next check tries again.
  my @points = eval { mount_points(qr/^/) };
  return grep {
    my $point = $_;
    grep { index("$point/", "$_/") == 0 } @dirs
  } @points;
}

# A file system writes while it is mounted, and when it is unmounted, even if no pod uses it. An unmount blocks while the storage
# does not respond, so each has its own process. One that fails is repeated at the next check.
sub unmount {
  my (@files) = @_;
  for my $point (keys %unmounting) { delete $unmounting{$point} if waitpid($unmounting{$point}, $WNOHANG) }

  my @dirs = map { split /\0/, first_line("$_.mounts") } @files;
  for my $point (@dirs ? mounts_in(@dirs) : ()) {
    next if $unmounting{$point};
    my $pid = fork // next;
    $unmounting{$point} = $pid;
    next if $pid;

    syscall($umount2 + 0, $point, $MNT_DETACH | $UMOUNT_NOFOLLOW) == 0 or exit 1;
    # Other mount namespaces keep their copies of a mount until its mount point is removed.
    rmdir $point or (-z $point and unlink $point);
    exit 0;
  }
}

# Never blocks.
sub read_replica_leases {
  if (!$feed) {
    socket(my $new, $AF_UNIX, $SOCK_STREAM | $SOCK_NONBLOCK, 0) or return;
    connect($new, pack('SZ*', $AF_UNIX, $pods_dir =~ s{[^/]+$}{leases.sock}r)) or return;
    ($feed, $feed_text) = ($new, '');
  }
  while ($feed && has_more($feed, 0)) {
    $feed = undef if !sysread($feed, $feed_text, 65536, length $feed_text);
    while ($feed_text =~ s/\A(\S+) (\d+)\n//) {
      if ($2) { $replica_lease{$1} = $2 / 1000 } else { delete $replica_lease{$1} }
    }
  }
}

# When the first of the pod's replica leases ends; 0 if it lacks one.
sub leased_until {
  my ($file) = @_;
  my ($first) = sort { $a <=> $b } map { $replica_lease{$_} // 0 } split ' ', first_line("$file.leases");
  return $first // 0;
}

# Kills the pods that have no lease, and unmounts their attached volumes. A spared pod may have been replaced, so the node's next lease is not enough for it.
sub fence {
  my ($is_expired) = @_;
  $next_expiry = $never;
  opendir(my $pods, $pods_dir) or return;
  my @names = readdir $pods;
  my @due = $is_expired ? grep { !/\./ } @names : map { /^(.+)\.spared$/ } @names;

  my (@fenced, @stopped, @spared);
  for my $file (map { "$pods_dir/$_" } @due) {
    my $end = leased_until($file);
    if ($end > now()) {
      push @spared, $file if $is_expired && !-e "$file.spared";
      $next_expiry = $end if $end < $next_expiry;
      next;
    }
    my $cgroup = first_line($file);
    push @stopped, $file if $cgroup ne '' && stop($cgroup);
    push @fenced, $file;
  }
  unmount(@fenced);

  # Done last, since the disk may be what is stalled.
  note($_) for @stopped;
  for my $file (@spared) {
    open(my $marker, '>', "$file.spared") or next;    # The next check tries again.
    close $marker;
  }
}

$SIG{TERM} = sub { exit 0 };
my $until = now() + $first_lease;
open(my $ready, '>&=', 3) or die "descriptor 3: $!\n";
syswrite($ready, "ready\n");
close $ready;
for (;;) {
  my $queried_at = now();
  my $end = $until + $grace;
  $end = $next_expiry if $next_expiry < $end;
  my $late = $queried_at + $last_timeout;
  # When alone, query only to learn whether a cleanly stopped daemon is back.
  my $must_query = $alone eq '' || !-e $alone || first_line($away) ne $returned_from;
  my $left = $must_query && remaining($end < $late ? $late : $end < $queried_at + $timeout ? $end : $queried_at + $timeout);
  if ($left) {
    $until = $queried_at + $left if $queried_at + $left > $until;
    $returned_from = first_line($away) if $was_gone;
    $was_gone = 0;
  }
  my $expected = first_line($away);
  my $is_away = $expected ne $returned_from && ($expected || 0) / 1000 - $away_margin > now();
  my $now = now();
  $until = $now + $alone_lease if $alone ne '' && -e $alone && $now + $alone_lease > $until;
  my $rest = $until + $grace - $now;
  read_replica_leases();
  fence($rest < 0 && !$is_away);

  my $pause = $rest < 0 ? $poll_interval / 2 : $poll_interval;
  # The clock ticks in hundredths of a second: a check slightly too early would spin.
  $pause = $rest + 0.01 if $rest >= 0 && $rest < $pause;
  $pause = $next_expiry - $now + 0.01 if $next_expiry - $now < $pause;
  select(undef, undef, undef, $pause);
}
