# Connects standard input and output, both sockets, to a container's main process through conmon's socket `attach`. That is in the
# working directory, because a socket path is limited to 107 bytes. The output is framed (src/protocols/streams/stream-frames.ts), and
# an empty frame comes first, once connected. The exit code 0 means that nothing was lost.
#
# conmon does nothing else while it waits to send. So when the reader has left, the output is still read, and discarded.
#
# `perl attach.pl [stay]`: with `stay` it ends only with the container, because any disconnect may close that one's input.
use strict;
BEGIN { $^W = 1 }    # As the module warnings, which takes time and memory to load.

my $AF_UNIX = 1;
my $EAGAIN = 11;
my $ECONNRESET = 104;
my $EINTR = 4;
my $MSG_DONTWAIT = 64;
my $MSG_NOSIGNAL = 0x4000;
my $SIOCOUTQ = 0x5411;
my $SOCK_SEQPACKET = 5;

my $stays = @ARGV > 0;
my $packet_max = 8192;    # conmon loses what is longer than its buffer.
my $frame_max = 65536;
my $at_once = $MSG_DONTWAIT | $MSG_NOSIGNAL;

socket(my $conmon, $AF_UNIX, $SOCK_SEQPACKET, 0) or die "socket: $!\n";
connect($conmon, pack 'Sa*', $AF_UNIX, 'attach') or die "connect: $!\n";

# `$input` is the next packet. An empty one is the end of the input.
my ($input, $output) = (undef, pack 'CN', 1, 0);
my ($input_ended, $output_ended, $reader_left) = ($stays, 0, 0);

sub is_transient { $! == $EINTR || $! == $EAGAIN }

# A packet's first byte is 2 for standard output, and 3 for standard error. Packets of one stream share a frame.
sub read_output {
  my ($channel, $bytes) = (0, '');
  while (length($output) + length($bytes) < $frame_max - $packet_max) {
    my $packet;
    if (!defined recv($conmon, $packet, $frame_max, $MSG_DONTWAIT)) {
      # conmon has exited without reading all input. Its last output follows this error.
      next if $! == $ECONNRESET;
      last if is_transient();
      die "recv: $!\n";
    }
    last if $output_ended = $packet eq '';
    my $next = ord(substr $packet, 0, 1, '') - 1;
    if ($bytes ne '' && ($next != $channel || length($bytes) + length($packet) > $frame_max)) {
      $output .= pack 'CN/a*', $channel, $bytes;
      $bytes = '';
    }
    $channel = $next;
    $bytes .= $packet;
  }
  $output .= pack 'CN/a*', $channel, $bytes if $bytes ne '';
}

sub write_output {
  my $sent = send STDOUT, $output, $at_once;
  if (defined $sent) { substr($output, 0, $sent) = '' }
  elsif (!is_transient()) { $reader_left = 1 }
}

sub read_input {
  $input_ended = !sysread STDIN, $input, $packet_max;
  $input = '' if $input_ended;
}

# Any other error means that the container has ended.
sub write_input {
  undef $input if defined send($conmon, $input, $at_once) || !is_transient();
}

# If conmon 2.1.6 fails to send before it has read the end of the input, it may never close the container's input.
sub is_input_read {
  return 0 if $stays || !$input_ended || defined $input;
  ioctl($conmon, $SIOCOUTQ, my $unread = pack 'i', 0) or die "ioctl: $!\n";
  return unpack('i', $unread) == 0;
}

until ($output eq '' && ($output_ended || $reader_left && is_input_read())) {
  my ($readable, $writable) = ('', '');
  vec($readable, 0, 1) = 1 if !$input_ended && !defined $input;
  vec($readable, 1, 1) = 1 if !$reader_left;
  vec($readable, fileno $conmon, 1) = 1 if $output eq '' && !$output_ended;
  vec($writable, 1, 1) = 1 if $output ne '';
  vec($writable, fileno $conmon, 1) = 1 if defined $input;
  select($readable, $writable, undef, $reader_left && !$stays ? 0.2 : undef) > 0 or next;

  $reader_left = 1 if vec $readable, 1, 1;
  read_output() if vec $readable, fileno $conmon, 1;
  write_output() if $output ne '' && !$reader_left;
  $output = '' if $reader_left;
  read_input() if vec $readable, 0, 1;
  write_input() if defined $input;
}
