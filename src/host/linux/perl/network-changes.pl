# The part of the executor (executor.pl) that notices when another program changes the kernel's network state. It is loaded on first use.
# +changes MILLISECONDS PATH…: prints the kinds of change since the last call, a line each (src/network/pod/kernel/kernel-watch.ts). Waits
# for one, at most that long. The paths are the sysctls to watch. One call waits at a time.
use strict;

my $AF_INET = 2;
my $AF_INET6 = 10;
my $AF_NETLINK = 16;
my $ENOBUFS = 105;
my $MSG_DONTWAIT = 64;
my $NETLINK_NETFILTER = 12;
my $NETLINK_ROUTE = 0;
my $NFNLGRP_NFTABLES = 7;
my $NFT_MSG_NEWGEN = 15;
my $NLMSG_DONE = 3;
my $NLMSG_ERROR = 2;
my $NLM_F_DUMP = 0x300;
my $NLM_F_REQUEST = 1;
my $NTF_PROXY = 8;
my $NUD_NOARP = 64;
my $RTM_DELLINK = 17;
my $RTM_DELNEIGH = 29;
my $RTM_DELROUTE = 25;
my $RTM_DELRULE = 33;
my $RTM_GETNEIGH = 30;
my $RTM_NEWLINK = 16;
my $RTM_NEWNEIGH = 28;
my $RTM_NEWROUTE = 24;
my $RTNLGRP_IPV4_ROUTE = 7;
my $RTNLGRP_IPV4_RULE = 8;
my $RTNLGRP_IPV6_ROUTE = 11;
my $RTNLGRP_IPV6_RULE = 19;
my $RTNLGRP_LINK = 1;
my $RTNLGRP_NEIGH = 3;
my $RTPROT_STATIC = 4;
my $SIOCGIFNAME = 0x8910;
my $SOCK_RAW = 3;

my $settle = 0.2;    # Seconds for the rest of a burst.
my $poll = 2;        # Seconds between reads of what has no notification: most sysctls, and proxy neighbour entries.

my ($executor, $waiting, $requests, @sockets, @paths, %changed, %link_flags, %polled, %files);

sub wait_for_changes {
  ($executor, my ($id, undef, $wait_ms, @watched)) = @_;
  my $why = @sockets ? '' : subscribe();
  return respond_at_once($id, $why) if $why ne '';
  report_changes() if defined $waiting;
  ($waiting, @paths) = ($id, @watched);
  $executor->{timers}{changes} = [now() + $wait_ms / 1000, \&report_changes];
  poll_state();
  note_change($_) for keys %changed;
}

sub end_wait { report_changes() if defined $waiting && $waiting eq $_[0] }

sub report_changes {
  delete @{ $executor->{timers} }{qw(changes poll)};
  reply('ended', $waiting, 0, 0, 0, join("\n", keys %changed), '');
  ($waiting, %changed) = (undef);
}

sub note_change {
  $changed{ $_[0] } = 1;
  my $timer = $executor->{timers}{changes};
  $executor->{timers}{changes} = [now() + $settle, \&report_changes] if defined $waiting && (!$timer || $timer->[0] > now() + $settle);
}

sub group_mask {
  my $mask = 0;
  $mask |= 1 << ($_ - 1) for @_;
  return $mask;
}

sub subscribe {
  # An address shows as its local route.
  my $route_groups =
    group_mask($RTNLGRP_LINK, $RTNLGRP_NEIGH, $RTNLGRP_IPV4_ROUTE, $RTNLGRP_IPV4_RULE, $RTNLGRP_IPV6_ROUTE, $RTNLGRP_IPV6_RULE);

  my @opened;
  for ([$NETLINK_ROUTE, $route_groups, \&route_change], [$NETLINK_NETFILTER, group_mask($NFNLGRP_NFTABLES), \&nftables_change]) {
    my ($protocol, $groups, $classify) = @$_;
    my $socket;
    socket($socket, $AF_NETLINK, $SOCK_RAW, $protocol) and bind($socket, pack('S x2 L L', $AF_NETLINK, 0, $groups)) or return "netlink: $!";
    push @opened, [$socket, \&read_changes, $classify];
  }

  socket($requests, $AF_NETLINK, $SOCK_RAW, $NETLINK_ROUTE) or return "netlink: $!";
  $executor->{readers}{ fileno $_->[0] } = $_ for @sockets = @opened;
  $changed{unknown} = 1;
  return '';
}

# Also called before a command's process is forgotten: its messages carry its id, and are not changes by another program.
sub read_changes {
  for (@sockets) {
    my ($socket, undef, $classify) = @$_;
    while (1) {
      my $messages;
      if (!defined recv($socket, $messages, 65536, $MSG_DONTWAIT)) {
        last if $! != $ENOBUFS;    # Notifications were lost.
        note_change('unknown');
        next;
      }
      while (length $messages >= 16) {
        my ($length, $type, $sender) = unpack 'L S x6 L', $messages;
        my $body = substr(substr($messages, 0, ($length + 3) & ~3, ''), 16);
        my $kind = $executor->{by_pid}{$sender} ? undef : $classify->($type, $body);
        note_change($kind) if $kind;
      }
    }
  }
}

sub route_change {
  my ($type, $body) = @_;
  if ($type == $RTM_NEWLINK || $type == $RTM_DELLINK) {    # The name is the first attribute.
    my ($family, $index, $flags, $name) = unpack 'C x3 L L x8 Z*', $body;
    return 'pods' if $name =~ /^ktk/;
    return if $family;
    my $before = delete $link_flags{$index} // -1;
    $link_flags{$index} = $flags if $type == $RTM_NEWLINK;
    # Wireless devices report every scan.
    return ($flags != $before || $name =~ /^kontiki/) && 'routes';
  }

  if ($type == $RTM_NEWROUTE || $type == $RTM_DELROUTE) {
    my ($family, $protocol) = unpack 'C x4 C', $body;
    # RTA_DST in fe80::/10 or ff00::/8: every new device has these.
    return if $family == $AF_INET6 && $body =~ /^.{20}\x14\0\x01\0(?:\xfe\x80|\xff)/s;
    # The kernel's routes, an administrator's, and Kontiki's. Routing daemons change theirs all the time.
    return ($protocol <= $RTPROT_STATIC || $protocol == 242 || $protocol == 243) && 'routes';
  }

  if ($type == $RTM_NEWNEIGH || $type == $RTM_DELNEIGH) {    # Also forwarding entries.
    my ($index, $state) = unpack 'x4 L S', $body;
    my $device = pack 'x16 L x20', $index;
    # NUD_NOARP alone is a multicast address.
    return $state != $NUD_NOARP && ioctl($requests, $SIOCGIFNAME, $device) && $device =~ /^kontiki\.vx/ && 'routes';
  }

  return $type == $RTM_DELRULE && 'routes';
}

sub nftables_change {
  my ($type, $body) = @_;
  return if ($type & 0xff) == $NFT_MSG_NEWGEN;    # It ends each transaction.
  # The first attribute names the table.
  my ($family, $table) = unpack 'C x7 Z*', $body;
  return 'firewall' if $table ne 'kontiki';
  return $family == $AF_INET ? 'table IPv4' : $family == $AF_INET6 ? 'table IPv6' : 'firewall';
}

sub poll_state {
  my %now = (proxies => proxy_entries());
  $now{$_} = read_sysctl($_) for @paths;
  delete @files{ grep { !exists $now{$_} } keys %files };
  # A sysctl that is read for the first time may have changed since it was written.
  note_change($_ eq 'proxies' ? 'routes' : 'sysctls') for grep { !exists $polled{$_} || $polled{$_} ne $now{$_} } keys %now;
  %polled = %now;
  $executor->{timers}{poll} = [now() + $poll, \&poll_state];
}

# The file stays open, since opening it costs more than reading. That of a deleted or renamed device can no longer be read.
sub read_sysctl {
  my ($path) = @_;
  my $value;
  return $value if $files{$path} && sysseek($files{$path}, 0, 0) && sysread($files{$path}, $value, 64);
  delete $files{$path};
  open(my $file, '<', $path) or return '';
  $files{$path} = $file;
  return sysread($file, $value, 64) ? $value : '';
}

# The response is only compared with the previous one.
sub proxy_entries {
  my $all = '';
  defined send($requests, pack('L S S L L x10 C x', 28, $RTM_GETNEIGH, $NLM_F_REQUEST | $NLM_F_DUMP, 0, 0, $NTF_PROXY), 0) or return $all;
  while (defined recv($requests, my $messages, 65536, 0)) {
    while (length $messages >= 16) {
      my ($length, $type) = unpack 'L S', $messages;
      return $all if $type == $NLMSG_ERROR || $type == $NLMSG_DONE;
      $all .= substr($messages, 0, ($length + 3) & ~3, '');
    }
  }
  return $all;
}

1;
