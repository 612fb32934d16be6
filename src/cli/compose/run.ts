/** `kontiki compose run`: deploys what a service depends on, then runs one pod from the service's template. */

import { randomBytes } from 'node:crypto';
import { pipeline } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { Converted } from '../../compose/convert.ts';
import { hostName } from '../../compose/names.ts';
import { type OneOff, oneOffPod, oneOffPolicy } from '../../compose/one-off.ts';
import { splitCommand } from '../../compose/sections/command.ts';
import { literal } from '../../compose/sections/environment.ts';
import { SecretValues } from '../../compose/sections/secret-values.ts';
import { isForbidden } from '../../compose-engine/project/allowance.ts';
import { serviceOf, servicesIn, templateOf } from '../../compose-engine/project/project-objects.ts';
import { isStuck } from '../../compose-engine/rollout/readiness.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import type { ContainerState, Pod, Secret } from '../../machinery/kinds/types.ts';
import { awaitsAttachReason } from '../../machinery/pods/compose-options.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Api } from '../client/api-access.ts';
import { runSession } from '../client/container-session.ts';
import { isCausedByClosedPipe } from '../terminal/closed-pipe.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { interruptedExitCode } from '../terminal/interruption.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { converted, type Request, timeoutMsOf } from './compose-files.ts';
import { diagnosisOf, logStream } from './diagnosis.ts';
import { type ProcessOptions, variablesOf, wantsTerminal } from './exec.ts';
import { withSession } from './session.ts';
import { type DeployOptions, deploy } from './up.ts';

interface RunOptions extends ProcessOptions, DeployOptions {
  rm?: boolean;
  detach?: boolean;
  deps: boolean;
  entrypoint?: string;
}

const pollMs = 300;

export async function run(request: Request, command: string[], options: RunOptions): Promise<void> {
  if (options.rm && options.detach) throw usageError('--rm cannot be combined with --detach; compose down removes the pod');
  // Throws for an invalid timeout, before anything is deployed.
  timeoutMsOf(options);

  const service = hostName(request.services[0]!);
  const offline = converted(request);
  // The services that share its pod. The first one owns the network.
  const members = offline.objects.map(servicesIn).find((names) => names.includes(service))!;
  if (members[0] !== service)
    throw usageError(`${service} uses the network of ${members[0]}, which a new pod cannot join; use compose exec`);
  const { oneOff, secret } = oneOffOf(command, offline.resolved.services?.[request.services[0]!], options);

  await withSession(
    options,
    async (api) => {
      const isSkipped = (name: string) => members.includes(name) || !options.deps;
      const select = (all: Converted) => skipping(all, isSkipped);
      const purpose = {
        description: `run ${service}`,
        health: true,
        awaited: options.deps ? offline.awaitedServices : [],
        select,
      };
      const { found, wasSignalled } = await deploy(api, request, offline, options, purpose);
      if (wasSignalled) throw commandFailed('interrupted');

      const own = found.objects.filter((object) => serviceOf(object) === service);
      const isSecretForbidden = secret !== undefined && (await isForbidden(api, secret));
      if (isSecretForbidden) {
        stderr.write('the role view can read the values of -e: your role or a quota does not allow a Secret for them\n');
        oneOff.variables = variablesOf(options).map(({ name, value }) => ({ name, value: literal(value) }));
      }

      const pod = oneOffPod(templateOf(own.find(templateOf)!)!, oneOff);
      await createPod(
        api,
        pod,
        own.find(({ kind }) => kind === 'NetworkPolicy') as NetworkPolicy | undefined,
        isSecretForbidden ? undefined : secret,
      );
      if (options.detach) stdout.write(`${pod.metadata.name}\n`);
      else process.exitCode = await runToEnd(api, pod, options);
    },
    stderr,
  );
}

/** The pod's overrides, and a Secret for the values of `-e`. `service` has its settings in the file. */
function oneOffOf(command: string[], service: unknown, options: RunOptions): { oneOff: OneOff; secret: Secret | undefined } {
  const { entrypoint: inFile } = service as { entrypoint?: unknown };
  // With an empty entrypoint, the pod template has the file's command in its place. The user's must replace it.
  const replacesCommand = command.length > 0 && String(inFile) === '';
  const entrypoint = options.entrypoint ?? (replacesCommand ? '' : undefined);

  const id = randomBytes(4).toString('hex');
  const secrets = new SecretValues(`run-${id}.env`);
  const oneOff = {
    id,
    command,
    entrypoint: entrypoint === undefined ? undefined : splitCommand(entrypoint, '--entrypoint'),
    variables: variablesOf(options).map(({ name, value }) => secrets.variable(name, value)),
    workdir: options.workdir,
    stdin: !options.detach,
    tty: !options.detach && wantsTerminal(options),
  };
  return { oneOff, secret: secrets.secret() };
}

/** Leaves some services as they are. Their named volumes and files are still applied. */
function skipping(found: Converted, isSkipped: (service: string) => boolean): Converted {
  const skipped = found.objects.flatMap(servicesIn).filter(isSkipped);
  const objects = found.objects.filter((object) => !skipped.includes(serviceOf(object) ?? ''));
  return { ...found, objects, inactiveServices: [...found.inactiveServices, ...skipped] };
}

/** The policy and the Secret exist before the pod, and are deleted with it. */
async function createPod(
  { client, namespace }: Api,
  pod: Pod,
  policy: NetworkPolicy | undefined,
  secret: Secret | undefined,
): Promise<void> {
  await client.create(r.pods, pod, { namespace, dryRun: true });
  if (secret) await client.create(r.secrets, secret, { namespace });
  if (policy) await client.create(r.networkPolicies, oneOffPolicy(policy, pod), { namespace });

  const { name, uid } = (await client.create(r.pods, pod, { namespace })).metadata;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name, uid }];
  if (secret) await client.patch(r.secrets, secret.metadata.name, 'merge', { metadata: { ownerReferences } }, { namespace });
  if (policy) await client.patch(r.networkPolicies, name, 'merge', { metadata: { ownerReferences } }, { namespace });
}

/** Returns the exit code. An interrupt stops the container; a lost connection leaves it running. */
async function runToEnd(api: Api, pod: Pod, options: RunOptions): Promise<number> {
  const { name } = pod.metadata;
  const remove = () => ifFound(api.client.delete(r.pods, name, { namespace: api.namespace }));
  const interrupted = new AbortController();
  const { signal } = interrupted;
  const interrupt = () => interrupted.abort();
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);

  try {
    const state = await awaitState(api, name, isCreated, timeoutMsOf(options), signal);
    if (!state) {
      const diagnosis = await diagnosisOf(api, `pod/${name}`);
      // It must not run later, when nobody expects it.
      await remove();
      throw commandFailed(`the container did not start\n${diagnosis.text}`);
    }

    await (state.waiting ? attach(api, pod, signal) : relayLog(api, pod, state, signal));
    const { terminated } =
      (await awaitState(api, name, ({ terminated }) => Boolean(terminated), timeoutMsOf(options), signal)) ?? {};
    if (!terminated) throw commandFailed(`the connection was lost, and the pod may still run: kubectl logs -f ${name}`);
    if (terminated.message) stderr.write(`${terminated.message}\n`);
    if (options.rm === true) await remove();
    return terminated.exitCode;
  } catch (error) {
    if (!signal.aborted) throw error;
    await remove();
    return interruptedExitCode;
  } finally {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  }
}

const isCreated = ({ waiting, running, terminated }: ContainerState): boolean =>
  waiting?.reason === awaitsAttachReason || Boolean(running ?? terminated);

/** The container's state once it is the wanted one. Undefined if it does not get there. */
async function awaitState(
  { client, namespace }: Api,
  name: string,
  isWanted: (state: ContainerState) => boolean,
  limitMs: number,
  signal: AbortSignal,
) {
  const end = performance.now() + limitMs;
  while (performance.now() < end) {
    const pod = await client.get(r.pods, name, { namespace, signal });
    const state = pod.status?.containerStatuses?.[0]?.state;
    if (state && isWanted(state)) return state;
    if (isStuck(pod) || pod.status?.phase === 'Failed') break;
    await delay(pollMs, undefined, { signal });
  }
  return undefined;
}

/** The container starts once this is attached. */
async function attach(api: Api, { metadata: { name }, spec }: Pod, signal: AbortSignal): Promise<void> {
  const { name: container, tty = false } = spec!.containers[0]!;
  await runSession(api, { pod: name, container, tty, output: true, signal }).catch((error: unknown) => {
    const advice = `the pod ${name} may still run; to stop it: kubectl delete pod ${name}`;
    // Such a failure is not printed.
    if (isCausedByClosedPipe(error)) stderr.write(`${advice}\n`);
    throw commandFailed(`${errorMessage(error)}\n${advice}`, error);
  });
}

/** A node of 1.3.0 starts the container at once. Only its log has all of the output. */
async function relayLog(api: Api, pod: Pod, { terminated }: ContainerState, signal: AbortSignal): Promise<void> {
  if (terminated?.reason === 'StartError') return;
  stderr.write("the pod's node runs Kontiki 1.3.0, which mixes standard error into standard output: upgrade it for dumps\n");

  const { name: container, tty = false } = pod.spec!.containers[0]!;
  const ended = new AbortController();
  const session = { pod: pod.metadata.name, container, tty, output: false, signal: ended.signal };
  const input = runSession(api, session).catch(async (error: unknown) => {
    // A short command exits before it can be attached to. Its log then ends within this time.
    const isStillRunning = await delay(3_000, true, { signal: ended.signal }).catch(() => false);
    if (isStillRunning) stderr.write(`the container gets no input: ${errorMessage(error)}\n`);
  });

  try {
    await pipeline(await logStream(api, pod, { container, follow: 'true' }, signal), process.stdout, { end: false, signal });
  } finally {
    ended.abort();
    await input;
  }
}
