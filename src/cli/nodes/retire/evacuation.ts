/** Empties a node by a plan. Each step is recorded in the cluster's objects, so a new plan continues where this one has stopped. */
import { poll } from '../../../lib/async/poll.ts';
import { retry } from '../../../lib/async/retry.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { Node } from '../../../machinery/kinds/types.ts';
import { evacuatingAnnotation, isEvacuating, otherEvacuation } from '../../../machinery/nodes/evacuation.ts';
import { isUnreachable } from '../../../machinery/objects/conditions.ts';
import { type Placement, pendingImages, prefetchPatch } from '../../../machinery/pods/standby-images.ts';
import { nodes, persistentVolumes, pods } from '../../../machinery/resources/resources.ts';
import { isReason } from '../../../machinery/values/status.ts';
import { usingClaimOf } from '../../../machinery/volumes/by-claim.ts';
import { claimKeyOf } from '../../../machinery/volumes/last-replica.ts';
import { moveOf, moveTarget, noMove } from '../../../machinery/volumes/moving.ts';
import { beginDrain, drainOnce } from '../../../machinery/workloads/drain.ts';
import type { RebootReport } from '../../../rpc/messages/reboot.ts';
import { CliError, commandFailed } from '../../terminal/errors.ts';
import { cordon, cordonedNode, type EvacuateOptions, replicasLeft, waitForReplicas } from '../../volumes/evacuate.ts';
import { moveFailure, moveStepTexts, waitText } from '../../volumes/volume-access.ts';
import type { RetirementPlan } from './plan.ts';
import { soleNodeOf, type VolumeMove } from './volume-plan.ts';

const pollMs = 500;
/** After that many the command fails, and the user repeats it. */
const retries = { attemptsMax: 30, delayMs: 1_000, isRetryable: (error: unknown) => isReason(error, 'ServiceUnavailable') };

/** CliError while another node is evacuated or reboots run: the plan and the quorum check count on the other nodes. */
export function checkTurn(name: string, all: readonly Node[], reboot: Pick<RebootReport, 'state'> | null): void {
  const other = otherEvacuation(name, all);
  if (other) throw commandFailed(`nothing was changed: ${other}`);

  // Reboots that began later may be waiting for this evacuation.
  const hasBegun = all.some((node) => node.metadata.name === name && isEvacuating(node));
  if (hasBegun || !reboot || reboot.state === 'finished' || reboot.state === 'cancelled') return;
  throw commandFailed('nothing was changed: reboots are in progress; wait, or cancel them: kontiki member reboot --cancel');
}

/** Adds to a failure of `work` that the node stays cordoned, if it does. */
export async function withCordonAdvice(client: Client, name: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    // The API may be what has failed.
    const isCordoned = await client.get(nodes, name).then(isEvacuating, (cause: unknown) => !isReason(cause, 'NotFound'));
    if (!isCordoned) throw error;
    const advice = `${name} stays cordoned. Repeat this command to continue; to keep the node: kubectl uncordon ${name}`;
    if (!(error instanceof CliError)) throw commandFailed(`${errorMessage(error)}\n${advice}`);
    error.message += `\n${advice}`;
    throw error;
  }
}

/** CliError if something stays. `timeoutMs` limits the waits for images and replicas; a copy and a drain take as long as they take. */
export async function emptyNode(node: string, plan: RetirementPlan, { say, ...rest }: EvacuateOptions): Promise<void> {
  const reported = new Set<string>();
  const sayOnce = (line: string) => {
    if (!reported.has(line)) say(line);
    reported.add(line);
  };
  const options = { ...rest, say: sayOnce };
  // Each step can be repeated, and a change of leader or a restart of the API server must not end the command.
  const repeated = <T>(step: () => Promise<T>) => retry({ clock: rest.clock, ...retries }, step);

  await repeated(() => cordon(node, options, { [evacuatingAnnotation]: 'true' }));
  await repeated(() => prefetchImages(node, plan.placements, options));
  // A replica cannot leave while its pod also needs a `local` volume here.
  for (const move of plan.moves) await repeated(() => startMove(rest.client, move));
  await repeated(() => awaitMoves(node, plan.moves, options));
  const left = await repeated(() => waitForReplicas(node, options));
  if (left.length > 0) throw replicasLeft(node, left);
  await repeated(() => drain(node, options));
}

/** Only shortens the pods' downtime, so the evacuation goes on after a failure or the timeout. The request ends with the Node. */
async function prefetchImages(node: string, placements: readonly Placement[], options: EvacuateOptions): Promise<void> {
  const { client, clock, timeoutMs, say } = options;
  await client.patch(nodes, node, 'merge', prefetchPatch(placements));

  await poll({ clock, intervalMs: pollMs, timeoutMs }, async () => {
    if (isUnreachable(await cordonedNode(client, node))) return true;

    const targets = (await client.list(nodes)).items;
    const running = (await client.list(pods, { fieldSelector: `spec.nodeName=${node}` })).items;
    const pending = pendingImages(placements, targets, running);
    if (pending) say(pending);
    return !pending;
  });
}

/** A move that has begun keeps its step. */
async function startMove(client: Client, { volume, to }: VolumeMove): Promise<void> {
  const { name, uid } = volume.metadata;
  if (moveOf(volume)?.to === to) return;
  await client.patch(persistentVolumes, name, 'merge', { metadata: { uid, annotations: { ...noMove, [moveTarget]: to } } });
}

async function awaitMoves(node: string, moves: readonly VolumeMove[], { client, clock, say }: EvacuateOptions): Promise<void> {
  const planned = new Set(moves.map(({ volume }) => volume.metadata.uid));
  await poll({ clock, intervalMs: pollMs }, async () => {
    const isDown = isUnreachable(await cordonedNode(client, node));
    const { items } = await client.list(persistentVolumes);
    const left = items.filter((volume) => planned.has(volume.metadata.uid) && soleNodeOf(volume) === node);
    if (left.length > 0 && isDown) throw commandFailed(`${node} went down before all its volumes had moved`);

    for (const volume of left) {
      const move = moveOf(volume);
      if (!move) throw moveFailure(volume);
      const claim = move.step === 'copied' && usingClaimOf(volume);
      const wait = claim && (await waitText({ client, namespace: claim.namespace }, claim.name));
      say(`${claimKeyOf(volume)} → ${move.to}: ${wait || moveStepTexts[move.step]}`);
    }
    return left.length === 0;
  });
}

async function drain(node: string, { client, clock, say }: EvacuateOptions): Promise<void> {
  const uids = await beginDrain(client, node);
  await poll({ clock, intervalMs: pollMs }, async () => {
    // It cannot confirm that a pod has stopped. The removal deletes those pods.
    if (isUnreachable(await cordonedNode(client, node))) return true;

    const remaining = await drainOnce(client, { node, uids, nowMs: clock.wallMs() });
    for (const { pod, refusal } of remaining) say(refusal ? `pod ${pod} waits: ${refusal}` : `pod ${pod} is terminating`);
    return remaining.length === 0;
  });
}
