/** Explains why a namespace or CRD is stuck terminating, with the commands to fix it. */

import { commandLine } from '../lib/text/command-line.ts';
import { type CustomResourceDefinition, cleanupFinalizer, isEstablished } from '../machinery/custom/definition.ts';
import type { ApiService } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, Namespace } from '../machinery/kinds/types.ts';
import { conditionOf } from '../machinery/objects/conditions.ts';
import * as r from '../machinery/resources/resources.ts';
import { isReason, StatusError } from '../machinery/values/status.ts';
import { counted, listed, sinceText, withoutPeriod } from '../machinery/values/words.ts';
import { type Explanation, lead, type Suggestion } from './explanation.ts';
import { missingBackends } from './network/backends.ts';
import type { Sources } from './sources.ts';

interface Blocker {
  why: string;
  fixes: Suggestion[];
}

/** The remaining objects of a kind. */
interface Remaining {
  resource: r.Resource;
  objects: KubeObject[];
  /** Why the objects cannot be read. */
  refused?: string;
}

export async function explainNamespace(namespace: Namespace, sources: Sources): Promise<Explanation> {
  const { name, deletionTimestamp } = namespace.metadata;
  if (!deletionTimestamp) return { state: 'in use', why: ['it is not being deleted'], fixes: [] };
  const all = await Promise.all(sources.namespacedResources.map((resource) => remainingOf(resource, name, sources)));
  const remaining = all.filter((one) => one !== undefined);
  // Other objects are deleted only after the pods, which need them while they stop.
  const pods = remaining.find(({ resource }) => fullName(resource) === 'pods');
  const blocking = pods ? [pods] : remaining;
  const definitions = (await sources.list(r.customResourceDefinitions)) ?? [];
  const blockers = await Promise.all(blocking.map((one) => blockerOf(one, definitionOf(one.resource, definitions), sources)));
  blockers.push(...ownFinalizerBlockers(namespace, `namespace ${name}`, []));
  const others = (namespace.spec?.finalizers ?? []).filter((finalizer) => finalizer !== 'kubernetes');
  if (others.length > 0) {
    const command = `kubectl get namespace ${name} -o json | jq '.spec.finalizers = ["kubernetes"]' | kubectl replace --raw /api/v1/namespaces/${name}/finalize -f -`;
    blockers.push({ why: `its spec has the finalizer ${listed(others)}`, fixes: [finalizerFix(others, command)] });
  }
  const unavailable = await unavailableExtensions(sources);
  return explanationOf(deletionTimestamp, blockers, unavailable, sources.nowMs);
}

export async function explainDefinition(definition: CustomResourceDefinition, sources: Sources): Promise<Explanation> {
  const { name, deletionTimestamp } = definition.metadata;
  const webhook = await webhookBlocker(definition, sources);
  if (!deletionTimestamp) {
    const names = conditionOf(definition, 'NamesAccepted');
    const isTaken = names?.status === 'False';
    const refused = isTaken ? [withoutPeriod(`its names are not accepted: ${names.message ?? ''}`)] : [];
    return {
      state: !isEstablished(definition) ? 'not served' : webhook ? 'served, but its objects cannot be converted' : 'served',
      why: [...refused, ...(webhook ? [webhook.why] : [])],
      fixes: [...(isTaken ? ['change its names, or delete the CRD that already uses them'] : []), ...(webhook?.fixes ?? [])],
    };
  }
  const remaining = await remainingOf(r.definedResource(definition), undefined, sources);
  const blockers = [
    ...(remaining ? [await blockerOf(remaining, definition, sources)] : []),
    ...ownFinalizerBlockers(definition, `crd ${name}`, [cleanupFinalizer]),
  ];
  return explanationOf(deletionTimestamp, blockers, [], sources.nowMs);
}

function explanationOf(deletedAt: string, blockers: readonly Blocker[], more: readonly string[], nowMs: number): Explanation {
  const nothing = `it has been terminating for ${sinceText(deletedAt, nowMs)}; nothing that you have permission to read blocks it`;
  const why = blockers.length > 0 ? blockers.map((blocker) => blocker.why) : [nothing];
  return { state: 'being deleted', why: [...why, ...more], fixes: [...new Set(blockers.flatMap(({ fixes }) => fixes))] };
}

/** Undefined if nothing remains, or the caller may not read it. */
async function remainingOf(
  resource: r.Resource,
  namespace: string | undefined,
  sources: Sources,
): Promise<Remaining | undefined> {
  try {
    const found = await sources.list(resource, { ownershipOnly: true, ...(namespace ? { namespace } : {}) });
    // Objects without a uid are computed, not stored.
    const objects = (found ?? []).filter(({ metadata }) => metadata.uid);
    return objects.length > 0 ? { resource, objects } : undefined;
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return { resource, objects: [], refused: withoutPeriod(error.message) };
  }
}

const fullName = ({ resource, group }: r.Resource) => (group ? `${resource}.${group}` : resource);

const definitionOf = ({ group, resource }: r.Resource, all: readonly CustomResourceDefinition[]) =>
  all.find(({ spec }) => spec.group === group && spec.names.plural === resource);

async function blockerOf(
  { resource, objects, refused }: Remaining,
  definition: CustomResourceDefinition | undefined,
  sources: Sources,
) {
  const kind = fullName(resource);
  const webhook = definition && (await webhookBlocker(definition, sources));
  if (refused !== undefined) {
    if (webhook) return { why: `${kind} cannot be listed, which blocks deletion: ${webhook.why}`, fixes: webhook.fixes };
    return {
      why: `${kind} cannot be listed, which blocks deletion: ${refused}`,
      fixes: [],
    };
  }
  const names = listed(objects.map(({ metadata }) => metadata.name));
  const finalizers = [...new Set(objects.flatMap(({ metadata }) => metadata.finalizers ?? []))];
  const why = `${counted(objects.length, 'object')} of ${kind} ${objects.length === 1 ? 'is' : 'are'} left (${names})`;
  if (finalizers.length > 0) {
    return {
      why: `${why}, with the finalizer ${listed(finalizers)}`,
      fixes: [finalizerFix(finalizers, removeFinalizersCommand(kind, objects))],
    };
  }
  const [first] = objects;
  if (resource.resource === 'pods') return { why, fixes: [lead(`pod/${first?.metadata.name}`, first?.metadata.namespace)] };
  const isRefused = objects.some(({ metadata }) => !metadata.deletionTimestamp);
  const trial = kubectl('delete', kind, first!);
  return { why, fixes: isRefused ? [`allow their deletion: ${trial} shows what denies it, such as a webhook or a policy`] : [] };
}

/** `usual` are the finalizers that every such object has. */
function ownFinalizerBlockers({ metadata }: KubeObject, target: string, usual: readonly string[]): Blocker[] {
  const others = (metadata.finalizers ?? []).filter((finalizer) => !usual.includes(finalizer));
  if (others.length === 0) return [];
  const kept = JSON.stringify({ metadata: { finalizers: usual.length > 0 ? usual : null } });
  const command = `kubectl patch ${target} --type=merge -p '${kept}'`;
  return [{ why: `it has the finalizer ${listed(others)}`, fixes: [finalizerFix(others, command)] }];
}

/** The names of some kinds, such as Roles, may hold any character. */
const kubectl = (verb: string, kind: string, { metadata: { name, namespace } }: KubeObject): string =>
  commandLine(
    'kubectl',
    verb,
    ...(name.startsWith('-') ? [`${kind}/${name}`] : [kind, name]),
    ...(namespace ? ['-n', namespace] : []),
  );

const noFinalizersPatch = `--type=merge -p '{"metadata":{"finalizers":null}}'`;

/** The command that removes the finalizers of all these objects. */
function removeFinalizersCommand(kind: string, objects: readonly KubeObject[]): string {
  const held = objects.filter(({ metadata }) => metadata.finalizers?.length);
  return held
    .slice(0, 3)
    .map((object) => `${kubectl('patch', kind, object)} ${noFinalizersPatch}`)
    .concat(held.length > 3 ? ['and the same for the others'] : [])
    .join('; ');
}

/** Kubernetes' own finalizers protect objects in use, and are removed automatically. */
function finalizerFix(finalizers: readonly string[], command: string): string {
  const isOurs = (finalizer: string) => !finalizer.includes('/') || /(^|\.)(kubernetes|k8s|kontiki)\.io\//.test(finalizer);
  if (finalizers.every(isOurs)) return 'delete whatever uses them; their finalizers are then removed automatically';
  return `let the controller that owns the finalizer remove it; if that controller no longer exists, remove it manually: ${command}`;
}

/** Why the CRD's objects cannot be converted to another version. */
async function webhookBlocker(definition: CustomResourceDefinition, sources: Sources): Promise<Blocker | undefined> {
  const { conversion } = definition.spec;
  const service = conversion?.strategy === 'Webhook' ? conversion.webhook?.clientConfig?.service : undefined;
  if (!service) return undefined;
  const problem = await serviceProblem(service, sources);
  if (!problem) return undefined;
  const none = JSON.stringify({ spec: { conversion: { strategy: 'None', webhook: null } } });
  const command = `kubectl patch crd ${definition.metadata.name} --type=merge -p '${none}'`;
  return {
    why: `its conversion webhook is unavailable: ${problem}`,
    fixes: [
      `start the webhook server behind Service ${service.namespace}/${service.name}`,
      `remove the webhook from the CRD, which is enough to delete its custom resources: ${command}`,
    ],
  };
}

/** Why the Service is unreachable. Undefined if it should work, or the caller may not read it. */
async function serviceProblem(at: { namespace: string; name: string }, sources: Sources): Promise<string | undefined> {
  try {
    const found = await missingBackends(await sources.get(r.services, at.namespace, at.name), sources);
    return found && `Service ${at.namespace}/${at.name}: ${found.why[0]}`;
  } catch (error) {
    if (isReason(error, 'NotFound')) return `Service ${at.namespace}/${at.name} does not exist`;
    if (isReason(error, 'Forbidden')) return undefined;
    throw error;
  }
}

/** Objects of unavailable extension API servers do not block a namespace's deletion, but outlive it. */
async function unavailableExtensions(sources: Sources): Promise<string[]> {
  const all: ApiService[] = (await sources.list(r.apiServices)) ?? [];
  const isUnavailable = ({ spec, status }: ApiService) =>
    spec?.service && status?.conditions?.some((each) => each.type === 'Available' && each.status !== 'True');
  return all.filter(isUnavailable).map(({ metadata: { name } }) => {
    const command = `kubectl delete apiservice ${name}`;
    return `the aggregated API ${name} is unavailable, so kubectl cannot list its objects here; if it was uninstalled: ${command}`;
  });
}
