/** Direct routes, where firewalls see the most. The long test `firewalls` has all combinations. */
import { testFirewalls } from './firewall-matrix.ts';

testFirewalls('auto', 'IPv4', ['Docker', 'ufw', 'firewalld']);
