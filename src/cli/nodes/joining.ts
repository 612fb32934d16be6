/** Parses the join options and environment of `kontiki up`. Pure. */

import type { Joining } from '../../cluster/membership/cli.ts';
import { tokenVariable } from '../../records/cli.ts';
import { usageError } from '../terminal/errors.ts';

export interface GivenToken {
  token?: string;
  tokenFile?: string;
}

/** Undefined without `join`. Throws CliError 'Usage'. */
export function joiningOf(
  { join, token, tokenFile, newCluster }: GivenToken & { join?: string; newCluster?: boolean },
  environment: NodeJS.ProcessEnv,
): Joining | undefined {
  const named = token === undefined ? '--token-file' : '--token';
  if (token !== undefined && tokenFile !== undefined) throw usageError('--token and --token-file are mutually exclusive');
  if (!join) {
    // The variable alone is no request to join: a member's service may still have it.
    if (token === undefined && tokenFile === undefined) return undefined;
    throw usageError(`${named} requires --join with the address of a node of the cluster`);
  }
  if (newCluster) throw usageError('--new-cluster and --join are mutually exclusive');
  if (tokenFile !== undefined) return { address: join, tokenFile };
  const given = token ?? environment[tokenVariable];
  return { address: join, ...(given ? { token: given } : {}) };
}
