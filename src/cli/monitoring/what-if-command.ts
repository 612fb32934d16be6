/** `kontiki what-if`. */

import type { Command } from 'commander';
import { whatIfCodec } from '../../machinery/codecs.ts';
import type { AppliedResponse } from '../../what-if/what-if-applied.ts';
import type { WhatIfResponse } from '../../what-if/what-if-response.ts';
import { type AccessOptions, withAccess, withApi, withNamespace } from '../client/api-access.ts';
import { queryCluster } from '../client/cluster-query.ts';
import { kustomizationHere, manifestFiles } from '../client/manifest-files.ts';
import { usageError } from '../terminal/errors.ts';
import { objectName } from '../terminal/object-name.ts';
import { collected, print, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';

interface WhatIfOptions extends AccessOptions {
  output?: string;
  filename?: string[];
  kustomize?: string;
}

export function addWhatIfCommand(program: Command): void {
  const command = withOutput(program.command('what-if <words...>'))
    .description(
      'dry-run a node failure, drain, scale or apply. The impact analysis shows where pods would be scheduled, and which would stay Pending and why',
    )
    .option('-f, --filename <file>', 'with apply: a file, a directory, or - for standard input; can be repeated', collected)
    .option('-k, --kustomize <directory>', 'with apply: a kustomization directory')
    .addHelpText(
      'after',
      '\nForms: NODE fails; drain NODE; scale TYPE/NAME COUNT; apply -f FILE. TYPE NAME works like TYPE/NAME.',
    );
  withAccess(withNamespace(command, 'object'))
    .topic('Monitoring and troubleshooting', 5)
    .runs('anywhere')
    .examples(
      'kontiki what-if node-2 fails',
      'kontiki what-if drain node-2',
      'kontiki what-if scale deploy/web 20 -n shop',
      'kontiki what-if apply -f shop.yaml',
    )
    .action(whatIf);
}

/** Parses the query from the arguments; undefined if they are not one. */
export function requestOf(words: readonly string[]): Record<string, string> | undefined {
  const [first, ...rest] = words;
  const last = words.at(-1) ?? '';
  if (first === 'scale' && (rest.length === 2 || rest.length === 3)) {
    const [type = '', name] = rest.slice(0, -1);
    return { change: 'scale', of: objectName(type, name), replicas: last };
  }
  const drained = first === 'drain' ? nodeOf(rest) : undefined;
  if (drained !== undefined) return { change: 'drain', of: drained };
  const failed = last === 'fails' ? nodeOf(words.slice(0, -1)) : undefined;
  return failed === undefined ? undefined : { change: 'fails', of: failed };
}

/** Reads `NAME`, `node/NAME` and `node NAME`. */
function nodeOf([first, name, ...more]: readonly string[]): string | undefined {
  if (name === undefined) return first?.replace(/^(node|nodes|no)\//, '');
  return more.length === 0 && /^(node|nodes|no)$/.test(first ?? '') ? name : undefined;
}

async function whatIf(words: string[], options: WhatIfOptions): Promise<void> {
  const isJson = wantsJson(options);
  const applies = words.length === 1 && words[0] === 'apply' && (options.filename ?? options.kustomize) !== undefined;
  const request = requestOf(words);
  if (!applies && (!request || options.filename || options.kustomize))
    throw usageError(
      'usage: kontiki what-if NODE fails, what-if drain NODE, what-if scale deploy/NAME COUNT, or what-if apply -f FILE',
    );
  const pending: Promise<WhatIfResponse> = request ? queryCluster('what-if', request, options) : applied(options);
  const { text, ...response } = await withProgress('simulating the change', pending);
  if (isJson) print(whatIfCodec.encode(response));
  else stdout.write(text);
}

/** All input is read first, so that errors in a file are found without a cluster. */
async function applied({ filename = [], kustomize, ...options }: WhatIfOptions): Promise<AppliedResponse> {
  const manifests = [...(await manifestFiles(filename)), ...(kustomize === undefined ? [] : kustomizationHere(kustomize))];
  if (manifests.length === 0) throw usageError(`${[...filename, kustomize ?? []].flat().join(', ')} has no manifests`);

  const response = await withApi(options, (api) =>
    api.request('POST', '/kontiki/what-if', { namespace: api.namespace, manifests }),
  );
  return whatIfCodec.decode<AppliedResponse>(response);
}
