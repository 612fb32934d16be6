# ARP and NDP on an interface. Each message is sent up to three times, in case of loss.
#   perl neighbours.pl command=… index=… mac=… -- ARGUMENT…
#   announce IP…      updates the neighbors' caches at once, with ARP announcements (RFC 5227) and unsolicited neighbor
#                     advertisements (RFC 4861)
#   resolve OWN IP…   prints each IP with the MAC of its first responder. All are of one family. The sender is this node's address
#                     OWN, since proxies do not answer probes without one
#   probe IP…         the same, but only for hosts that have the address themselves. Proxies do not answer an ARP probe (RFC 5227),
#                     and set no override flag (RFC 4861, section 7.2.8)
use strict;
use Socket qw(:DEFAULT inet_pton IPPROTO_ICMPV6 IPPROTO_IPV6 IPV6_MULTICAST_HOPS IPV6_MULTICAST_IF IPV6_MULTICAST_LOOP);
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AF_PACKET = 17;
my $ARPHRD_ETHER = 1;
my $ARPOP_REPLY = 2;
my $ARPOP_REQUEST = 1;
my $ETH_P_ARP = 0x806;
my $ETH_P_IP = 0x800;
my $ND_NEIGHBOR_ADVERT = 136;
my $ND_NEIGHBOR_SOLICIT = 135;
my $ND_OPT_SOURCE_LINKADDR = 1;
my $ND_OPT_TARGET_LINKADDR = 2;

my $rounds = 3;
my $announce_interval = 0.1;        # Seconds.
my $reply_timeout = 0.08;          # Seconds, in each round.
my $probe_timeout = 0.2;            # The same for probes, which also ask slow devices.
my $packets_max = 10_000;           # Read in each round.
my $ndp_hop_limit = 255;            # Receivers drop messages with any other.
my $override_flag = 0x2000_0000;    # The advertisement replaces a cached MAC.
my $solicited_flag = 0x4000_0000;   # It is an answer.

my ($command, $index, $mac_text) = named_arguments(qw(command index mac));
my $mac = pack 'H12', $mac_text =~ s/://gr;
my $broadcast_mac = "\xff" x 6;
my $broadcast = pack 'S n i S C2 a8', $AF_PACKET, $ETH_P_ARP, $index, $ARPHRD_ETHER, 0, 6, $broadcast_mac;    # struct sockaddr_ll

sub is_ipv6 { index($_[0], ':') >= 0 }
sub pack_ip { inet_pton(is_ipv6($_[0]) ? AF_INET6 : AF_INET, $_[0]) }

# It receives nothing until it is bound.
sub arp_socket {
  socket(my $socket, $AF_PACKET, SOCK_RAW, 0) or die "socket: $!\n";
  return $socket;
}

sub set_ipv6_option {
  my ($socket, $option, $value) = @_;
  setsockopt($socket, IPPROTO_IPV6, $option, pack('i', $value)) or die "options: $!\n";
}

sub ndp_socket {
  socket(my $socket, AF_INET6, SOCK_RAW, IPPROTO_ICMPV6) or die "socket: $!\n";
  set_ipv6_option($socket, IPV6_MULTICAST_HOPS, $ndp_hop_limit);
  set_ipv6_option($socket, IPV6_MULTICAST_IF, $index);
  return $socket;
}

sub send_arp_request {
  my ($socket, $sender, $target) = @_;
  my $ethernet = pack 'a6 a6 n', $broadcast_mac, $mac, $ETH_P_ARP;
  my $request = pack 'n n C2 n a6 a4 x6 a4', $ARPHRD_ETHER, $ETH_P_IP, 6, 4, $ARPOP_REQUEST, $mac, $sender, $target;
  send($socket, $ethernet . $request, 0, $broadcast) // die "send: $!\n";
}

sub send_advertisement {
  my ($socket, $target) = @_;
  my $all_nodes = pack_ip('ff02::1');
  my $message = pack 'C x3 N a16 C2 a6', $ND_NEIGHBOR_ADVERT, $override_flag, $target, $ND_OPT_TARGET_LINKADDR, 1, $mac;
  send($socket, $message, 0, pack_sockaddr_in6(0, $all_nodes, $index)) // die "send: $!\n";
}

sub send_solicitation {
  my ($socket, $target) = @_;
  my $solicited_nodes = substr(pack_ip('ff02::1:ff00:0'), 0, 13) . substr($target, 13);
  my $message = pack 'C x7 a16 C2 a6', $ND_NEIGHBOR_SOLICIT, $target, $ND_OPT_SOURCE_LINKADDR, 1, $mac;
  send($socket, $message, 0, pack_sockaddr_in6(0, $solicited_nodes, $index)) // die "send: $!\n";
}

# These return the IP address and the MAC that a packet claims, or nothing.
sub parse_arp { length $_[0] >= 42 ? reverse unpack('x22 a6 a4', $_[0]) : () }
sub parse_advertisement { length $_[0] >= 32 && ord($_[0]) == $ND_NEIGHBOR_ADVERT ? unpack('x8 a16 x2 a6', $_[0]) : () }

# Another node's announcement is no answer, and so no claim.
sub parse_arp_claim { length $_[0] >= 42 && unpack('x20 n', $_[0]) == $ARPOP_REPLY ? parse_arp($_[0]) : () }

sub parse_ndp_claim {
  my @reply = parse_advertisement($_[0]) or return;
  my $flags = $override_flag | $solicited_flag;
  return (unpack('x4 N', $_[0]) & $flags) == $flags ? @reply : ();
}

# Prints the answers of one round, and removes their addresses from $pending.
sub print_replies {
  my ($socket, $parse, $seconds_left, $pending) = @_;

  for (1 .. $packets_max) {
    vec(my $readable = '', fileno($socket), 1) = 1;
    (my $count, $seconds_left) = select($readable, undef, undef, $seconds_left);
    return if $count < 1;

    recv($socket, my $packet, 1500, 0) // die "recv: $!\n";
    my ($target, $responder) = $parse->($packet) or next;
    next if $responder eq $mac || !$pending->{$target};

    print delete $pending->{$target}, ' ', join(':', unpack('(H2)6', $responder)), "\n";
    return if !%$pending;
  }
}

sub announce {
  my @ips = @_;
  my %sockets;

  for my $round (1 .. $rounds) {
    for my $ip (@ips) {
      my $address = pack_ip($ip);
      if (is_ipv6($ip)) { send_advertisement($sockets{ndp} //= ndp_socket(), $address) }
      else { send_arp_request($sockets{arp} //= arp_socket(), $address, $address) }
    }
    select(undef, undef, undef, $announce_interval) if $round < $rounds;
  }
}

sub resolve { solicit(\&parse_arp, \&parse_advertisement, $reply_timeout, @_) }
sub probe { solicit(\&parse_arp_claim, \&parse_ndp_claim, $probe_timeout, '0.0.0.0', @_) }

sub solicit {
  my ($parse_arp, $parse_ndp, $timeout, $own, @ips) = @_;
  my %pending = map { (pack_ip($_), $_) } @ips;
  my $is_ipv6 = is_ipv6($ips[0]);

  my $socket = $is_ipv6 ? ndp_socket() : arp_socket();
  if ($is_ipv6) { set_ipv6_option($socket, IPV6_MULTICAST_LOOP, 0) }
  else { bind($socket, $broadcast) or die "bind: $!\n" }

  for (1 .. $rounds) {
    for my $target (keys %pending) {
      if ($is_ipv6) { send_solicitation($socket, $target) }
      else { send_arp_request($socket, pack_ip($own), $target) }
    }
    print_replies($socket, $is_ipv6 ? $parse_ndp : $parse_arp, $timeout, \%pending);
    return if !%pending;
  }
}

my %commands = (announce => \&announce, resolve => \&resolve, probe => \&probe);
my $run = $commands{$command} or die "unknown command $command\n";
$run->(@ARGV);
