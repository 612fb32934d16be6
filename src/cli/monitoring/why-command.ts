/** `kontiki why`. */

import type { Command } from 'commander';
import { errorMessage } from '../../lib/errors.ts';
import { whyCodec } from '../../machinery/codecs.ts';
import { unexplained, withQuorumFirst } from '../../machinery/diagnosis/quorum-responses.ts';
import type { WhyResponse } from '../../why/index.ts';
import { type AccessOptions, withAccess, withNamespace } from '../client/api-access.ts';
import { queriesAsUser, queryCluster } from '../client/cluster-query.ts';
import { isStarting, localStateFor } from '../client/local-state.ts';
import { usageError } from '../terminal/errors.ts';
import { objectName } from '../terminal/object-name.ts';
import { print, wantsJson } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';

interface WhyOptions extends AccessOptions {
  output?: string;
}

export function addWhyCommand(program: Command): void {
  const command = program
    .command('why <object> [args...]')
    .description('explain the state of an object, the cluster or a connection')
    .option('-o, --output <format>', 'json')
    .addHelpText('after', help);
  withAccess(withNamespace(command, 'object'))
    .topic('Monitoring and troubleshooting', 4)
    .runs('anywhere')
    .examples(
      'kontiki why pod/web-1',
      'kontiki why deployment web -n shop',
      'kontiki why cluster',
      'kontiki why connection web-1 db:5432',
    )
    .action(why);
}

const help = `
Forms:
  why TYPE/NAME, why TYPE NAME  the state of an object
  why cluster                   all current problems, and which node failures would cause an outage
  why failures                  the impact of each node's failure
  why ways                      the addresses at which external clients reach Services
  why connection FROM TO:PORT   why a connection fails

TYPE: pod, deployment, replicaset, replicationcontroller, statefulset, daemonset, job, cronjob, hpa, pdb, pvc, service, ingress, node, namespace or crd; kubectl's short names work too.
FROM: a pod, node/NAME, or outside. TO: a Service, pod/NAME, node/NAME, or an IP address. For a pod in another namespace: NAMESPACE/NAME.`;

const endpointType = /^(po|pods?|no|nodes?|svc|services?)$/;

/** The query for the words after `why`. Throws CliError 'Usage'. */
export function whyRequest(object: string, args: readonly string[]): Record<string, string> {
  if (object !== 'connection') {
    if (args.length > 1) throw usageError('usage: kontiki why TYPE/NAME, or kontiki why TYPE NAME');
    return { of: objectName(object, args[0]) };
  }
  const words = [...args];
  // Two words are always FROM and TO, since a pod may be named like a type.
  for (const at of [0, 1]) {
    const [type = '', name] = words.slice(at);
    if (words.length > 2 && endpointType.test(type)) words.splice(at, 2, objectName(type, name));
  }
  const [from = '', to] = words;
  if (!to || words.length > 2) throw usageError('usage: kontiki why connection FROM TO:PORT');
  return { from, to };
}

async function request(query: Record<string, string>, options: WhyOptions): Promise<WhyResponse> {
  const local = queriesAsUser(options) ? undefined : localStateFor(options);
  const loss = local?.noQuorum;
  if (!loss) return queryCluster('why', query, options);

  const onlyQuorum = (reason: string) => withQuorumFirst(unexplained(query.of ?? 'Connection', reason), loss, Date.now());
  if (!local.holdsState) return onlyQuorum('this node stores no objects: for more, run this on a control-plane node');
  return queryCluster('why', query, options).catch((error: unknown) => {
    if (!isStarting(error)) throw error;
    return onlyQuorum(errorMessage(error));
  });
}

async function why(object: string, args: string[], options: WhyOptions): Promise<void> {
  const isJson = wantsJson(options);
  const query = whyRequest(object, args);
  const pending = request(query, options);
  const { text, ...response } = await withProgress(`examining ${query.of ?? 'the connection'}`, pending);
  if (isJson) print(whyCodec.encode(response));
  else stdout.write(text);
}
