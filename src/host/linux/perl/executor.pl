# The executor process: runs host commands for the agent, because a fork stalls a process in proportion to its memory. Perl is small,
# is on every Debian, and can make system calls that would otherwise need a command (docs/adr/0011-executor-in-perl.md). When stdin
# closes, it kills the running commands and exits. Detached processes (conmon) have their own sessions and survive. Messages use stdin
# and stdout: executor-protocol.ts. It loads no module: POSIX and warnings took over half of the startup time.
use 5.012;    # Implies strict without loading it.
BEGIN { $^W = 1 }
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AF_INET = 2;
my $AF_INET6 = 10;
my $AF_NETLINK = 16;
my $BPF_CGROUP_DEVICE = 6;
my $BPF_F_ALLOW_MULTI = 2;
my $BPF_PROG_ATTACH = 8;
my $BPF_PROG_LOAD = 5;
my $BPF_PROG_TYPE_CGROUP_DEVICE = 15;
my $CLOCK_MONOTONIC = 1;
my $EAGAIN = 11;
my $EINTR = 4;
my $IPPROTO_TCP = 6;
my $IPPROTO_UDP = 17;
my $MS_BIND = 0x1000;
my $NETLINK_ROUTE = 0;
my $NETLINK_SOCK_DIAG = 4;
my $NLMSG_DONE = 3;
my $NLMSG_ERROR = 2;
my $NLM_F_DUMP = 0x300;
my $NLM_F_REQUEST = 1;
my $O_NONBLOCK = 0x800;
my $O_WRONLY = 1;
my $RLIMIT_MEMLOCK = 8;
my $SFD_CLOEXEC = 0x80000;
my $SIGCHLD = 17;
my $SIG_BLOCK = 0;
my $SIG_UNBLOCK = 1;
my $SOCK_DIAG_BY_FAMILY = 20;
my $SOCK_RAW = 3;
my $TCP_CLOSE = 7;
my $TCP_LISTEN = 10;
my $UMOUNT_NOFOLLOW = 8;
my $WNOHANG = 1;

# System call numbers, which differ between architectures: system-call-table.ts.
my ($exit_group, $setsid, $dup3, $clock_gettime, $rt_sigprocmask, $signalfd4) =
  map { $_ + 0 } named_arguments(qw(exit_group setsid dup3 clock_gettime rt_sigprocmask signalfd4));

# LD_BIND_NOW has resolved all symbols at startup (ld.so(8)), so that each fork need not. Commands must not inherit it.
delete $ENV{LD_BIND_NOW};

my $output_max = 1024 * 1024;  # Bytes of standard output, and the same of standard error; the rest is discarded.
my $kill_grace = 2;            # Seconds between SIGTERM and SIGKILL.
my $output_grace = 1;          # How long output may still come after the command has ended: a child of it may hold the pipe.
my $line_max = 64 * 1024;      # Of the line on a sync pipe.
my $line_timeout = 60;         # Seconds to wait for that line.
my $changes_program = $0 =~ s/[^\/]*$/network-changes.pl/r;

# Reserves fd 3, so that no pipe ever gets the number at which detached processes expect theirs.
open(my $third, '<', '/dev/null') or die "/dev/null: $!\n";
fileno($third) == 3 or die "descriptor 3 is already in use\n";
# The original namespaces, which this process leaves briefly. Netlink messages refer to the first by its fd.
my %own_spaces = map { open(my $handle, '<', "/proc/self/ns/$_") or die "/proc/self/ns/$_: $!\n"; ($_ => $handle) } qw(net ipc uts);
fileno($own_spaces{net}) == 4 or die "descriptor 4 is already in use\n";
open(my $home, '<', '.') or die "the working directory: $!\n";
# The standard streams of detached processes.
open(my $null, '+<', '/dev/null') or die "/dev/null: $!\n";

my %jobs;        # By id: running commands, and detached ones that have not replied.
my %by_pid;      # Job ids.
my %readers;     # By descriptor: [handle, function, id, more].
my %writers;     # The same.
my %timers;      # By name: [when, function, id].
my $requests = '';
my $ending = 0;

# SIGCHLD is read through select(2). A handler would run too late for a signal that arrives just before select: Perl defers it, and
# select may block for long.
my $ends = pack('Q', 1 << ($SIGCHLD - 1));    # A set of signals that holds SIGCHLD alone.
syscall($rt_sigprocmask, $SIG_BLOCK, $ends, 0, 8) == 0 or die "sigprocmask: $!\n";
my $ends_descriptor = syscall($signalfd4, -1, $ends, 8, $SFD_CLOEXEC);
open(my $ended, '<&=', $ends_descriptor) or die "signalfd: $!\n";

# Monotonic seconds.
sub now {
  my $time = "\0" x 16;
  syscall($clock_gettime, $CLOCK_MONOTONIC, $time);
  my ($seconds, $nanoseconds) = unpack 'q2', $time;
  return $seconds + $nanoseconds / 1e9;
}

sub is_interrupted { return $! == $EINTR }
sub is_not_ready { return $! == $EAGAIN }

# Exits a child without running its parent's cleanup.
sub leave { syscall($exit_group, $_[0]) }

sub reply {
  my $message = pack('N/a*', pack('(N/a*)*', @_));
  for (my $sent = 0; $sent < length $message;) {
    my $count = syswrite(STDOUT, $message, length($message) - $sent, $sent);
    if (defined $count) { $sent += $count }
    elsif (!is_interrupted()) { return }    # The agent is gone; the end of standard input follows.
  }
}

sub forget {
  my ($handle) = @_;
  my $descriptor = fileno($handle) // return;
  delete $readers{$descriptor};
  delete $writers{$descriptor};
  close $handle;
}

# Runs in the child. Setup errors go to `$error_pipe` after a NUL, which no command writes first.
sub exec_command {
  my ($error_pipe, $cwd, @command) = @_;
  syscall($rt_sigprocmask, $SIG_UNBLOCK, $ends, 0, 8);
  if ($cwd eq '' || chdir $cwd) {
    local $^W = 0;
    exec { $command[0] } @command;
  }
  syswrite $error_pipe, "\0$!";
  leave(127);
}

sub run_command {
  my ($id, $timeout_ms, $input, $cwd, $env, @command) = @_;
  return reply('failed', $id, 'an argument contains a NUL byte') if grep { /\0/ } $cwd, @command;

  return mount_here($id, $cwd, @command) if $command[0] eq '+mount';
  return make_namespaces($id, @command) if $command[0] eq '+namespaces';
  return send_netlink($id, $input, @command) if $command[0] eq '+netlink';
  return set_sysctls($id, @command) if $command[0] eq '+settings';
  return list_sockets($id) if $command[0] eq '+sockets';
  return require($changes_program) && wait_for_changes({ timers => \%timers, readers => \%readers, by_pid => \%by_pid }, $id, @command)
    if $command[0] eq '+changes';
  return read_fifo($id, @command) if $command[0] eq '+take';
  return write_fifo($id, @command) if $command[0] eq '+give';

  # +sudden COMMAND ARGUMENT…: runs the command, but stops it with SIGKILL, since it would forward other signals to the processes that
  # it proxies.
  my $is_sudden = $command[0] eq '+sudden' && shift @command;

  my ($child_in, $in);
  if ($input eq '') { open($child_in, '<', '/dev/null') or return reply('failed', $id, "$!") }
  else { pipe($child_in, $in) or return reply('failed', $id, "$!") }
  pipe(my $out, my $child_out) and pipe(my $err, my $child_err) or return reply('failed', $id, "$!");

  my %more = unpack '(N/a*)*', $env;
  # Done before the fork, like everything possible: the child must copy each page that it changes.
  local @ENV{keys %more} = values %more;
  my $pid = fork() // return reply('failed', $id, "$!");
  if (!$pid) {
    setpgrp(0, 0);
    syscall($dup3, fileno($child_in), 0, 0);
    syscall($dup3, fileno($child_out), 1, 0);
    syscall($dup3, fileno($child_err), 2, 0);
    @command = enter_network(@command) if $command[0] eq '+network';
    unmount(@command) if $command[0] eq '+unmount';
    bind_mount(@command) if $command[0] eq '+bind';
    filter_devices(@command) if $command[0] eq '+devices';
    exec_command(\*STDERR, $cwd, @command);
  }

  # Also set in the parent, so that a kill does not race with the child.
  setpgrp($pid, $pid);
  $by_pid{$pid} = $id;
  $jobs{$id} = { pid => $pid, sudden => $is_sudden, output => ['', ''], open => 2, handles => [$out, $err, $in ? $in : ()] };
  $readers{ fileno $out } = [$out, \&read_output, $id, 0];
  $readers{ fileno $err } = [$err, \&read_output, $id, 1];
  $writers{ fileno $in } = [$in, \&write_input, $id, $input] if $in;
  $timers{"timeout $id"} = [now() + $timeout_ms / 1000, \&time_out, $id];
  reply('started', $id, $pid);
}

# +mount SYSCALL-NUMBER SOURCE TARGET TYPE FLAGS DATA: runs in this process, as it takes less time than a fork.
sub mount_here {
  my ($id, $cwd, undef, $call, $source, $target, $type, $flags, $data) = @_;
  my $done = ($cwd eq '' || chdir $cwd) && syscall($call + 0, $source, $target, $type, $flags + 0, $data) == 0;
  my $why = $done ? '' : "mount $target: $!";
  chdir $home;
  reply('ended', $id, $done ? 0 : 32, 0, 0, '', $why);
}

# Runs work in other namespaces, which is cheaper than a fork. Exits if it cannot switch back. Like the work, it returns a reason on
# failure.
sub in_namespaces {
  my ($setns, $leave, $do) = @_;
  my $why = $leave->() ? $do->() : "namespaces: $!";
  for (values %own_spaces) { syscall($setns, fileno $_, 0) == 0 or die "setns to the original namespace: $!\n" }
  return $why;
}

sub respond_at_once {
  my ($id, $why) = @_;
  reply('ended', $id, $why eq '' ? 0 : 1, 0, 0, '', $why);
}

# +namespaces SETNS UNSHARE MOUNT SETHOSTNAME FLAGS HOSTNAME [KIND FILE]…: creates namespaces bound to files. The first four are system
# call numbers.
sub make_namespaces {
  my ($id, undef, $setns, $unshare, $mount, $sethostname, $flags, $name, @files) = @_;
  my $bind = sub {
    $name eq '' or syscall($sethostname + 0, $name, length $name) == 0 or return "sethostname: $!";
    while (my ($kind, $file) = splice @files, 0, 2) {
      my ($own, $none) = ("/proc/self/ns/$kind", '');
      syscall($mount + 0, $own, $file, $none, $MS_BIND, 0) == 0 or return "mount $file: $!";
    }
    return '';
  };
  respond_at_once($id, in_namespaces($setns + 0, sub { syscall($unshare + 0, $flags + 0) == 0 }, $bind));
}

# +netlink SETNS [FILE]: sends the input's rtnetlink(7) messages, in this network namespace or FILE's, until the kernel rejects one.
sub send_netlink {
  my ($id, $messages, undef, $setns, $file) = @_;
  my ($socket, $space);
  my $open = sub { socket($socket, $AF_NETLINK, $SOCK_RAW, $NETLINK_ROUTE) ? '' : "socket: $!" };
  my $enter = sub { open($space, '<', $file) && syscall($setns + 0, fileno $space, 0) == 0 };
  # A socket stays in the network namespace where it was created.
  my $why = defined $file ? in_namespaces($setns + 0, $enter, $open) : $open->();

  for (my $at = 1; $why eq '' && length $messages; $at++) {
    my $message = substr($messages, 0, unpack('L', $messages), '');
    defined send($socket, $message, 0) and defined recv($socket, my $response, 65536, 0) or return respond_at_once($id, "netlink: $!");
    my (undef, $type, undef, undef, undef, $error) = unpack 'LSSLLl', $response;
    next if $type == $NLMSG_ERROR && $error == 0;    # An acknowledgement.
    $! = -$error;
    $why = "message $at: $!";
  }
  respond_at_once($id, $why);
}

# +sockets: lists listening TCP and UDP sockets, one per line: PROTOCOL PORT ADDRESS, the address in hex.
sub list_sockets {
  my ($id) = @_;
  my $found = '';
  socket(my $socket, $AF_NETLINK, $SOCK_RAW, $NETLINK_SOCK_DIAG) or return respond_at_once($id, "socket: $!");

  my @tcp = ($IPPROTO_TCP, $TCP_LISTEN);
  my @udp = ($IPPROTO_UDP, $TCP_CLOSE);    # The state of an unconnected socket.
  for my $query ([$AF_INET, @tcp], [$AF_INET6, @tcp], [$AF_INET, @udp], [$AF_INET6, @udp]) {
    my ($family, $protocol, $state) = @$query;
    # struct nlmsghdr and struct inet_diag_req_v2.
    my $request = pack('LSSLL C4 L x48', 72, $SOCK_DIAG_BY_FAMILY, $NLM_F_REQUEST | $NLM_F_DUMP, 0, 0, $family, $protocol, 0, 0, 1 << $state);
    defined send($socket, $request, 0) or return respond_at_once($id, "netlink: $!");

    for (my $done = 0; !$done;) {
      defined recv($socket, my $response, 65536, 0) or return respond_at_once($id, "netlink: $!");
      while (length $response) {
        my ($length, $type) = unpack 'LS', $response;
        my $message = substr($response, 0, ($length + 3) & ~3, '');
        if ($type == $NLMSG_ERROR) {
          $! = -unpack 'x16 l', $message;
          return respond_at_once($id, "netlink: $!");
        }
        $done ||= $type == $NLMSG_DONE;
        next if $type != $SOCK_DIAG_BY_FAMILY;
        my ($port, $address) = unpack 'x20 n x2 a16', $message;
        $found .= "$protocol $port " . unpack('H*', $family == $AF_INET ? substr($address, 0, 4) : $address) . "\n";
      }
    }
  }
  reply('ended', $id, 0, 0, 0, $found, '');
}

# +settings SETNS FILE VALUE PATH…: sets these sysctls, where they exist, in FILE's network namespace.
sub set_sysctls {
  my ($id, undef, $setns, $file, $value, @paths) = @_;
  my $space;
  my $enter = sub { open($space, '<', $file) && syscall($setns + 0, fileno $space, 0) == 0 };
  my $write = sub {
    for my $path (@paths) {
      next if !-e $path;
      my $handle;
      open($handle, '>', $path) and defined syswrite($handle, $value) or return "$path: $!";
    }
    return '';
  };
  respond_at_once($id, in_namespaces($setns + 0, $enter, $write));
}

# +take SECONDS PIPE: reads the byte from a writer blocked on a named pipe, and removes the pipe.
sub read_fifo {
  my ($id, undef, $seconds, $pipe) = @_;
  sysopen(my $handle, $pipe, $O_NONBLOCK) or return respond_at_once($id, "$pipe: $!");
  my $end = sub {
    my ($why) = @_;
    delete $timers{"take $id"};
    forget($handle);
    respond_at_once($id, $why);
  };
  $readers{ fileno $handle } = [
    $handle,
    sub {
      my $count = sysread $handle, my $byte, 1;
      return if !defined $count && (is_interrupted() || is_not_ready());
      unlink $pipe if $count;
      $end->($count ? '' : "$pipe: nobody wrote");
    },
  ];
  $timers{"take $id"} = [now() + $seconds, sub { $end->("$pipe: timed out waiting for a writer") }, $id];
}

# +give PIPE: writes a byte to a reader blocked on a named pipe.
sub write_fifo {
  my ($id, undef, $pipe) = @_;
  my $handle;
  my $done = sysopen($handle, $pipe, $O_WRONLY | $O_NONBLOCK) && unlink($pipe) && syswrite($handle, "\0");
  respond_at_once($id, $done ? '' : "$pipe: $!");
}

# +network SETNS FILE COMMAND ARGUMENT…: enters FILE's network namespace. Returns the command to run there.
sub enter_network {
  my (undef, $setns, $file, @command) = @_;
  my $namespace;
  return @command if open($namespace, '<', $file) && syscall($setns + 0, fileno($namespace), 0) == 0;
  syswrite STDERR, "$file: $!\n";
  leave(1);
}

# +unmount UMOUNT2 FLAGS PATH…: forks without exec, since the file system may have much to flush or free first.
sub unmount {
  my (undef, $call, $flags, @points) = @_;
  my $failed = 0;
  for my $point (@points) {
    next if syscall($call + 0, $point, $UMOUNT_NOFOLLOW | ($flags + 0)) == 0;
    $failed = 1;
    syswrite STDERR, "$point: $!\n";
  }
  leave($failed);
}

# +bind MOUNT SOURCE TARGET: also forks, since a file server may hang.
sub bind_mount {
  my (undef, $call, $source, $target) = @_;
  my $none = '';
  leave(0) if syscall($call + 0, $source, $target, $none, $MS_BIND, 0) == 0;
  syswrite STDERR, "$target: $!\n";
  leave(32);
}

# +devices BPF PRLIMIT64 CGROUP HEX: adds an eBPF device filter to a cgroup. Forks, since commands must not inherit the raised limit.
sub filter_devices {
  my (undef, $bpf, $prlimit, $dir, $hex) = @_;
  # Only Linux 5.10 counts programs against this limit, so this call may fail.
  my $unlimited = pack 'q2', -1, -1;
  syscall($prlimit + 0, 0, $RLIMIT_MEMLOCK, $unlimited, 0);

  my $code = pack 'H*', $hex;
  my $license = '';
  my $load = pack 'L2 p2', $BPF_PROG_TYPE_CGROUP_DEVICE, length($code) / 8, $code, $license;
  my $program = syscall($bpf + 0, $BPF_PROG_LOAD, $load, length $load);

  if ($program >= 0 && open(my $cgroup, '<', $dir)) {
    my $attach = pack 'L4', fileno($cgroup), $program, $BPF_CGROUP_DEVICE, $BPF_F_ALLOW_MULTI;
    leave(0) if syscall($bpf + 0, $BPF_PROG_ATTACH, $attach, length $attach) == 0;
  }
  syswrite STDERR, "$dir: $!\n";
  leave(1);
}

sub read_output {
  my ($handle, undef, $id, $at) = @{ $_[0] };
  my $job = $jobs{$id};
  my $count = sysread($handle, my $chunk, 65536);
  return if !defined $count && is_interrupted();
  if ($count) {
    my $capacity = $output_max - length $job->{output}[$at];
    $job->{output}[$at] .= substr($chunk, 0, $capacity) if $capacity > 0;
    return;
  }
  forget($handle);
  $job->{open}--;
  finish($id) if !$job->{open} && defined $job->{status};
}

# A writable pipe accepts a page without blocking.
sub write_input {
  my ($writer) = @_;
  my $count = syswrite($writer->[0], $writer->[3], 4096);
  return if !defined $count && is_interrupted();
  # The command may end, or close its input, before it has read all of it.
  $writer->[3] = defined $count ? substr($writer->[3], $count) : '';
  forget($writer->[0]) if $writer->[3] eq '';
}

sub time_out {
  my ($id) = @_;
  $jobs{$id}{timed_out} = 1;
  end_command($id);
}

sub end_command {
  my ($id) = @_;
  end_wait($id) if defined &end_wait;
  my $job = $jobs{$id};
  return if !$job || !$job->{output} || $job->{killed};
  $job->{killed} = 1;
  kill $job->{sudden} ? 'KILL' : 'TERM', -$job->{pid};
  $timers{"kill $id"} = [now() + $kill_grace, sub { kill 'KILL', -$jobs{ $_[0] }{pid} }, $id];
}

sub finish {
  my ($id) = @_;
  my $job = delete $jobs{$id} or return;
  delete @timers{ "timeout $id", "kill $id", "grace $id" };
  # A killed command may leave members of its group behind that ignore SIGTERM.
  kill 'KILL', -$job->{pid} if $job->{killed};
  forget($_) for grep { defined fileno $_ } @{ $job->{handles} };

  my ($status, $out, $err) = ($job->{status}, @{ $job->{output} });
  return reply('failed', $id, substr($err, 1)) if $status >> 8 == 127 && $err =~ /^\0/;
  my $signal = $status & 127;
  reply('ended', $id, $signal ? -1 : $status >> 8, $signal, $job->{timed_out} ? 1 : 0, $out, $err);
}

sub reap {
  while ((my $pid = waitpid(-1, $WNOHANG)) > 0) {
    my $status = $?;
    read_changes() if defined &read_changes;
    my $id = delete $by_pid{$pid} // next;
    my $job = $jobs{$id};
    $job->{status} = $status;
    # The processes that it proxied may survive and hold the pipes open.
    if ($job->{open} && !($job->{sudden} && $job->{killed})) { $timers{"grace $id"} = [now() + $output_grace, \&finish, $id] }
    else { finish($id) }
  }
}

# Without a sync pipe, the pipe closes by itself once the command has started.
sub detach_command {
  my ($id, $sync, $cwd, $env, @command) = @_;
  return reply('failed', $id, 'an argument contains a NUL byte') if grep { /\0/ } $cwd, @command;
  pipe(my $line, my $child_line) or return reply('failed', $id, "$!");

  my %more = unpack '(N/a*)*', $env;
  local @ENV{keys %more} = values %more;
  my $pid = fork() // return reply('failed', $id, "$!");
  if (!$pid) {
    syscall($setsid);
    syscall($dup3, fileno($null), $_, 0) for 0 .. 2;
    syscall($dup3, fileno($child_line), 3, 0) if $sync;
    exec_command($child_line, $cwd, @command);
  }

  $jobs{$id} = { pid => $pid, line => '', handles => [$line] };
  $readers{ fileno $line } = [$line, \&read_line, $id];
  $timers{"line $id"} = [now() + $line_timeout, \&respond_with_line, $id];
}

sub read_line {
  my ($handle, undef, $id) = @{ $_[0] };
  my $job = $jobs{$id};
  my $count = sysread($handle, $job->{line}, $line_max - length $job->{line}, length $job->{line});
  return if !defined $count && is_interrupted();
  respond_with_line($id) if !$count || $job->{line} =~ /\n/ || length $job->{line} == $line_max;
}

sub respond_with_line {
  my ($id) = @_;
  my $job = delete $jobs{$id};
  delete $timers{"line $id"};
  forget($job->{handles}[0]);
  my ($line) = split /\n/, $job->{line}, 2;
  $line //= '';
  if ($line =~ /^\0/) { reply('failed', $id, substr($line, 1)) }
  else { reply('detached', $id, $job->{pid}, $line) }
}

sub read_requests {
  my $count = sysread(STDIN, $requests, 65536, length $requests);
  return if !defined $count && is_interrupted();
  return end_all() if !$count;
  while (length $requests >= 4 && length $requests >= 4 + (my $size = unpack 'N', $requests)) {
    my ($kind, $id, @rest) = unpack '(N/a*)*', substr($requests, 4, $size);
    substr($requests, 0, 4 + $size) = '';
    if ($kind eq 'kill') { end_command($id) }
    elsif ($kind eq 'ping') { reply('pong', $id) }
    elsif ($kind eq 'run') { run_command($id, @rest) }
    else { detach_command($id, @rest) }
  }
}

# The agent is gone, so no replies are needed.
sub end_all {
  delete $readers{0};
  $ending = 1;
  end_command($_) for keys %jobs;
  $timers{end} = [now() + $kill_grace + 0.5, sub { leave(0) }];
}

# Signals to the whole foreground group or service are meant for the agent, which then closes stdin. A no-op handler is used because
# commands would inherit an ignored signal.
$SIG{$_} = sub { } for qw(HUP INT PIPE TERM);
$readers{0} = [\*STDIN, \&read_requests];
$readers{ fileno $ended } = [$ended, sub { sysread $ended, my $signals, 4096; reap() }];

until ($ending && !grep { $_->{output} } values %jobs) {
  my ($readable, $writable) = ('', '');
  vec($readable, $_, 1) = 1 for keys %readers;
  vec($writable, $_, 1) = 1 for keys %writers;

  my ($next) = sort { $a <=> $b } map { $_->[0] } values %timers;
  my $wait = defined $next ? $next - now() : undef;
  my $found = select($readable, $writable, undef, defined $wait && $wait < 0 ? 0 : $wait);
  if ($found > 0) {
    my @due = (
      map({ $readers{$_} } grep { vec($readable, $_, 1) } keys %readers),
      map({ $writers{$_} } grep { vec($writable, $_, 1) } keys %writers),
    );
    # One callback may have closed another's handle, and a new handle may have reused its number.
    for (@due) { $_->[1]($_) if defined fileno $_->[0] }
  }

  my $now = now();
  for (grep { $timers{$_}[0] <= $now } keys %timers) {
    my $timer = delete $timers{$_} or next;
    $timer->[1]($timer->[2]);
  }
}
