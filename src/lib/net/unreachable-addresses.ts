/** Addresses that no other node and no pod can have. A user who may only write objects must not make this node connect to them. */
import { BlockList } from 'node:net';

export const unreachableRanges: readonly string[] = [
  ...['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/4', '255.255.255.255/32'],
  ...['::/127', 'fe80::/10', 'ff00::/8'],
  // Cloud metadata services outside 169.254.169.254, which serve the node's secrets: Azure, Alibaba and AWS over IPv6.
  ...['168.63.129.16/32', '100.100.100.200/32', 'fd00:ec2::254/128'],
];

export const unreachable = new BlockList();
for (const range of unreachableRanges) {
  const [address = '', length] = range.split('/');
  // Compiling the pattern of isIPv6 would add 7 ms to a command's start.
  unreachable.addSubnet(address, Number(length), address.includes(':') ? 'ipv6' : 'ipv4');
}
