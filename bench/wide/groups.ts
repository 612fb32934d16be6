import { backups, bucket, manyVolumes, series } from './groups/backups.ts';
import { compose, start } from './groups/compose.ts';
import { dashboard } from './groups/dashboard.ts';
import { gitops } from './groups/gitops.ts';
import { nodes } from './groups/nodes.ts';
import { objects } from './groups/objects.ts';
import { migration, operating, usage } from './groups/operating.ts';
import { pods } from './groups/pods.ts';
import type { Group } from './types.ts';

export const groups: Record<string, Group> = {
  ...{ start, objects, pods, operating, compose, backups, bucket, dashboard },
  ...{ series, 'many-volumes': manyVolumes, gitops, usage, migration, nodes },
};

/** The commands that no case runs, by the reason. */
export const untimed: Record<string, string[]> = {
  'changes or reboots the host': ['install', 'uninstall', 'member reboot'],
  '`ready` and `one-node` time it': ['up'],
  'needs a node whose daemon has stopped': ['reset', 'quorum recover'],
  'needs the binaries of two releases': ['upgrade start', 'upgrade pause', 'upgrade resume', 'upgrade rollback'],
  'needs a lost or damaged replica': ['volume accept-loss', 'volume resolve'],
  'needs a registry; `pulls` times the pull': ['compose pull'],
  'begins and ends each turn of `nodes`': ['dev up', 'dev down'],
  'injects or ends a fault': 'kill stop start move pause resume stall fill free cut slow-disk heal'
    .split(' ')
    .map((verb) => `dev ${verb}`),
};
