/** The commands that start from frequent.ts. They are listed here, so that other commands do not load its bundle. */
export type FrequentGroup = 'nodes' | 'members' | 'reset' | 'dev';

export const frequentGroups: ReadonlyMap<string, FrequentGroup> = new Map([
  ['up', 'nodes'],
  ['status', 'nodes'],
  ['kubeconfig', 'nodes'],
  ['member', 'members'],
  ['token', 'members'],
  ['version', 'members'],
  ['reset', 'reset'],
  ['dev', 'dev'],
]);
