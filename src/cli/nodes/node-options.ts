/** The options of `up`, `install` and `member add` that set a node's name and addresses. Each stands for a configuration key. */

import type { Command } from 'commander';
import schema from '../../../cluster-config/schema.json' with { type: 'json' };
import type { NodeKeys } from '../../config/config.ts';
import { checkSchema, problemText } from '../../machinery/settings/schema-check.ts';
import { usageError } from '../terminal/errors.ts';

export interface NodeOptions {
  nodeName?: string | undefined;
  nodeIp?: string | undefined;
  nodeExternalIp?: string | undefined;
  interface?: string | undefined;
}

const flags = {
  nodeName: '--node-name',
  nodeIp: '--node-ip',
  nodeExternalIp: '--node-external-ip',
  nodeInterface: '--interface',
} as const satisfies Record<keyof NodeKeys, string>;

export const withNodeOptions = (command: Command): Command =>
  command
    .option('--node-name <name>', 'name of the node; default: the hostname')
    .option(
      '--node-ip <address>',
      'IP address of the node; default: its address towards the cluster, else that of the default route',
    )
    .option('--node-external-ip <address>', 'public IP address that is forwarded to the node (1:1 NAT)')
    .option('--interface <name>', 'network interface to take the node IP from, such as tailscale0');

/** The configuration keys that the options set. Throws CliError 'Usage'. */
export function nodeKeysOf(options: NodeOptions): NodeKeys {
  const given = { ...options, nodeInterface: options.interface };
  const keys: NodeKeys = {};
  for (const key of Object.keys(flags) as (keyof NodeKeys)[]) {
    const value = given[key];
    if (value === undefined) continue;
    const [problem] = checkSchema(value, schema.properties[key], flags[key]).problems;
    if (problem) throw usageError(problemText(problem));
    keys[key] = value;
  }
  return keys;
}

/** The arguments that set `keys` in another kontiki command. */
export const nodeArguments = (keys: NodeKeys): string[] =>
  Object.entries(keys).flatMap(([key, value]) => [flags[key as keyof NodeKeys], value]);
