/** `npm run test:long -- firewalls`: every kind of Service behind each firewall, with each way of routing pods. */
import { families } from '../../../src/lib/net/addresses.ts';
import { firewallNames, testFirewalls } from '../../system/network/firewall-matrix.ts';

// Nodes with an IPv6 node IP use the tunnel also with `auto`.
testFirewalls('auto', 'IPv4', firewallNames);
for (const routes of ['tunnel', 'wireguard'] as const) {
  for (const family of families) testFirewalls(routes, family, firewallNames);
}
