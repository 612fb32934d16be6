const within = (directory: string, ...names: string[]) => names.map((name) => `${directory}/${name}`);

/**
 * The previous release's test files that run against this build: below test/system, without `.test.ts`. They reach real nodes through
 * commands and the API. Others run the release's own modules, or depend on the files, processes and protocols inside a node.
 */
export const files: readonly string[] = [
  ...within('compose', 'behavior', 'daily-use', 'deploy-page', 'names', 'releases', 'volumes'),
  ...within('clients', 'namespace-user', 'operator'),
  ...within('gitops', 'accidents', 'programs'),
  ...within('joining', 'home-network', 'identity', 'member-add', 'node-address', 'public-server', 'standard-paths'),
  ...within('lab', 'firewall', 'last-replica', 'mirrored-volumes', 'newcomer', 'volume-backups', 'volume-trash'),
  ...within('why', 'mistakes', 'reports'),
  'cluster/cluster',
  'differential/migration',
  'host/company-network',
  'membership/membership',
  'network/acme-dns',
  'recovery/full-restore',
  'tutorials/seeds',
];
