#!/usr/bin/perl
# Delays the outgoing packets of one node of a local cluster. Runs in the bridge's namespace, between the bridge and the node's veth,
# until stdin closes. Many kernels lack netem.
# Usage: slow-port.pl PORT MILLISECONDS
use strict;
use warnings;
use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);

my ($port, $delay_ms) = @ARGV;
die "usage: slow-port.pl PORT MILLISECONDS\n" unless ($port // '') =~ /^p\d+$/ && ($delay_ms // '') =~ /^\d+$/ && $delay_ms <= 10_000;

# From the kernel's headers: if_tun.h, if_packet.h, if_ether.h.
my ($tun_set_iff, $tap, $no_info, $with_offload) = (0x400454ca, 0x0002, 0x1000, 0x4000);
my ($af_packet, $sock_raw, $all_protocols, $sol_packet, $packet_vnet_hdr) = (17, 3, 3, 263, 15);
# The maximum size of a frame with its offload header.
my $frame_bytes_max = 70_000;
# The queue limit; further frames are dropped.
my $waiting_max = 20_000;

sub ip { system('ip', 'link', @_) == 0 or die "ip link @_ failed\n" }

sub about {
  my ($device, $what) = @_;
  open(my $file, '<', "/sys/class/net/$device/$what") or die "$device: $!\n";
  chomp(my $value = <$file>);
  return $value;
}

my $slow = "slow-$port";
open(my $bridge, '+<', '/dev/net/tun') or die "/dev/net/tun: $!\n";
my $request = pack('a16 S x22', $slow, $tap | $no_info | $with_offload);
ioctl($bridge, $tun_set_iff, $request) or die "$slow: $!\n";

# Both sides describe offloaded work, such as checksums, in the same header.
socket(my $node, $af_packet, $sock_raw, unpack('S', pack('n', $all_protocols))) or die "packet socket: $!\n";
setsockopt($node, $sol_packet, $packet_vnet_hdr, pack('i', 1)) or die "offload header: $!\n";
bind($node, pack('S n i S C C a8', $af_packet, $all_protocols, about($port, 'ifindex'), 0, 0, 0, '')) or die "$port: $!\n";

# A bridge without a fixed address uses that of a port, so the nodes would no longer find it.
ip('set', 'br0', 'address', about('br0', 'address'));

# Without `arp off` this namespace would answer for the bridge's address here, too.
ip('set', $port, 'nomaster', 'arp', 'off', 'promisc', 'on');
ip('set', $slow, 'master', 'br0', 'up');
$| = 1;
print "ready\n";

my @waiting;
while (1) {
  my $now = clock_gettime(CLOCK_MONOTONIC);
  syswrite($bridge, (shift @waiting)->[1]) while @waiting && $waiting[0][0] <= $now;
  my $ready = '';
  vec($ready, fileno($_), 1) = 1 for $bridge, $node, \*STDIN;
  select($ready, undef, undef, @waiting ? $waiting[0][0] - $now : undef);
  if (vec($ready, fileno($node), 1) && sysread($node, my $frame, $frame_bytes_max)) {
    push @waiting, [clock_gettime(CLOCK_MONOTONIC) + $delay_ms / 1000, $frame] if @waiting < $waiting_max;
  }
  if (vec($ready, fileno($bridge), 1) && sysread($bridge, my $frame, $frame_bytes_max)) { syswrite($node, $frame) }
  last if vec($ready, fileno(STDIN), 1) && !sysread(STDIN, my $word, 1);
}
close($bridge);
ip('set', $port, 'master', 'br0', 'arp', 'on', 'promisc', 'off');
