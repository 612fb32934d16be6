/** Set to `true` on a Node while its host's firewall restricts the clients of Services. Releases before 1.1.0 do not set it. */
export const hostFirewallAnnotation = 'kontiki.io/host-firewall';
