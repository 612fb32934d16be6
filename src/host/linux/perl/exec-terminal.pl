# Runs a command on a terminal in a container, and copies that terminal to and from standard output and input. RUNTIME is a detached
# `exec`, which sends the terminal to `socket` and writes `pid_file`. Exits with the command's status, or with that of a failed runtime.
#   perl exec-terminal.pl prctl=… pidfd_open=… recvmsg=… socket=… pid_file=… -- RUNTIME ARGUMENT…
# Each message on standard input starts with two 16-bit numbers: rows and columns, or 0 and the length of the input that follows. The
# end of standard input hangs up the terminal.
use 5.012;    # Implies strict without loading it.
BEGIN { $^W = 1 }    # As the module warnings, which takes time and memory to load.
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AF_UNIX = 1;
my $EAGAIN = 11;
my $F_SETFL = 4;
my $O_NONBLOCK = 0x800;
my $PR_SET_CHILD_SUBREAPER = 36;
my $SOCK_STREAM = 1;
my $TIOCSWINSZ = 0x5414;

my $chunk_bytes = 65536;
# More than a terminal holds. A background process may write forever.
my $last_bytes_max = 1 << 20;

my ($prctl, $pidfd_open, $recvmsg, $socket_path, $pid_file) = named_arguments(qw(prctl pidfd_open recvmsg socket pid_file));
$_ += 0 for $prctl, $pidfd_open, $recvmsg;
my @runtime = @ARGV;
my ($terminal, $messages, $input) = (undef, '', '');

sub bits_of {
  my $bits = '';
  vec($bits, $_, 1) = 1 for @_;
  return $bits;
}

# A descriptor that is readable once the process has exited.
sub exit_of {
  my ($pid) = @_;
  my $descriptor = syscall($pidfd_open, $pid + 0, 0);
  $descriptor >= 0 or die "pidfd_open: $!\n";
  return $descriptor;
}

sub status_of {
  my ($pid) = @_;
  waitpid($pid, 0) > 0 or die "wait: $!\n";
  return $? & 127 ? 128 + ($? & 127) : $? >> 8;
}

# The runtime gets only the socket's name, since a socket's path is limited to 107 bytes.
sub create_listener {
  my ($dir, $name) = $socket_path =~ m{\A(.*)/(.+)\z}s;
  chdir $dir or die "$dir: $!\n";
  socket(my $listener, $AF_UNIX, $SOCK_STREAM, 0) or die "socket: $!\n";
  bind($listener, pack 'Sa*', $AF_UNIX, $name) and listen($listener, 1) or die "$socket_path: $!\n";
  return $listener;
}

sub receive_terminal {
  my ($listener) = @_;
  accept(my $connection, $listener) or die "accept: $!\n";

  my ($name, $control) = ("\0" x 4096, "\0" x 24);
  my $vector = pack 'P Q', $name, length $name;
  my $header = pack 'x16 P Q P Q x8', $vector, 1, $control, length $control;
  syscall($recvmsg, fileno $connection, $header, 0) > 0 or return;

  my $descriptor = unpack 'x16 l', $control or return;
  open($terminal, '+<&=', $descriptor) or die "terminal: $!\n";
  fcntl($terminal, $F_SETFL, $O_NONBLOCK) or die "fcntl: $!\n";
}

sub read_messages {
  if (!sysread STDIN, $messages, $chunk_bytes, length $messages) {
    undef $terminal;
    return;
  }

  while (length $messages >= 4) {
    my ($rows, $second) = unpack 'nn', $messages;
    my $length = $rows ? 0 : $second;
    last if length $messages < 4 + $length;

    $input .= substr(substr($messages, 0, 4 + $length, ''), 4);
    ioctl($terminal, $TIOCSWINSZ, my $size = pack 'S4', $rows, $second, 0, 0) if $rows;
  }
}

sub write_input {
  my $written = syswrite $terminal, $input;
  # A terminal that nothing has open takes no input.
  $written //= $! == $EAGAIN ? 0 : length $input;
  substr($input, 0, $written, '');
}

# Returns the number of bytes; undefined if no process has the terminal open.
sub copy_output {
  my $count = sysread($terminal, my $output, $chunk_bytes);
  return !defined $count && $! == $EAGAIN ? 0 : undef if !$count;

  print STDOUT $output or die "output: $!\n";
  return $count;
}

# Returns when the process has exited, or the client has left. We keep a terminal that the command has closed: a hang-up would end it.
sub relay_until_exit {
  my ($pid) = @_;
  my ($exited, $is_open) = (exit_of($pid), 1);

  while ($terminal) {
    my $master = fileno $terminal;
    my $readable = bits_of($exited, $is_open ? $master : (), $input eq '' ? 0 : ());
    my $writable = bits_of($input eq '' ? () : $master);
    select($readable, $writable, undef, undef) > 0 or next;

    $is_open = defined copy_output() if vec $readable, $master, 1;
    write_input() if vec $writable, $master, 1;
    read_messages() if vec $readable, 0, 1;
    return if vec $readable, $exited, 1;
  }
}

sub copy_last_output {
  my $left = $last_bytes_max;
  while ($terminal && $left > 0) { $left -= copy_output() || last }
}

$| = 1;
# The command becomes our child when the runtime exits.
syscall($prctl, $PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0 or die "prctl: $!\n";
my $listener = create_listener();
my $runtime_pid = fork // die "fork: $!\n";
if (!$runtime_pid) { exec { $runtime[0] } @runtime or die "$runtime[0]: $!\n" }

# The first size must be set before the command requests it, so this does not wait for the runtime's exit.
my $readable = bits_of(fileno $listener, exit_of($runtime_pid));
select($readable, undef, undef, undef) > 0 or die "select: $!\n";
receive_terminal($listener) if vec $readable, fileno $listener, 1;
relay_until_exit($runtime_pid);

my $status = status_of($runtime_pid);
if ($status == 0) {
  open(my $file, '<', $pid_file) or die "$pid_file: $!\n";
  my $pid = <$file>;
  relay_until_exit($pid);
  $status = status_of($pid);
}

copy_last_output();
exit $status;
