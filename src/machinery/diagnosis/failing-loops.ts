/** Loops that keep failing, as processes report them to their daemon, and daemons to the cluster. */

/** While one of these fails, a node forwards traffic by an outdated state. */
export const trafficLoops = {
  routes: 'routes',
  services: 'Services',
  policies: 'NetworkPolicies',
  dns: 'cluster DNS',
  podNetwork: 'the pod network',
} as const;
