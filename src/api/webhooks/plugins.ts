/** The admission plugins that call webhooks: mutating ones one after another, then validating ones in parallel. */

import { errorMessage } from '../../lib/errors.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { internalError } from '../../machinery/values/status.ts';
import { hasOwnForm, takeChanged } from '../admission/changed-object.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../admission/types.ts';
import { fromStorage } from '../objects/stored-objects.ts';
import { applyJsonPatch } from '../patches/json-patch.ts';
import { noteMutation, notePatch } from './audit-notes.ts';
import type { HookCaller, HookInput } from './hook-caller.ts';
import type { HookIndex } from './hook-index.ts';
import { mayConcern } from './rules.ts';
import type { Hook, ReviewResponse } from './types.ts';

interface Parts {
  index: HookIndex;
  caller: HookCaller;
}

const needsRecent =
  (index: HookIndex): AdmissionPlugin['needsRecent'] =>
  ({ resolved }) =>
    index.hooks.some(({ webhook }) => mayConcern(webhook, resolved.kind));

export function validatingWebhooks({ index, caller }: Parts): AdmissionPlugin {
  return {
    name: 'ValidatingAdmissionWebhook',
    handles: () => index.hooks.length > 0,
    needsRecent: needsRecent(index),
    /** All in parallel. If several refuse, the caller gets the error of the first in order. */
    async validate(request, context) {
      const requests = await Promise.all(
        index.hooks.map(async (hook) => ({ hook, review: await caller.requestFor(hook, request, context) })),
      );
      const pending = requests
        .flatMap(({ hook, review }) => (review ? [{ hook, review }] : []))
        .map(({ hook, review }, position) => caller.request(hook, review, { round: 0, index: position }));
      const refused = (await Promise.allSettled(pending)).find((result) => result.status === 'rejected');
      if (refused) throw refused.reason;
    },
  };
}

/** State kept from the first round for the second. */
interface FirstRound {
  /** Called webhooks with reinvocationPolicy IfNeeded, and those among them after which another one changed the object. */
  invoked: Set<string>;
  again: Set<string>;
  after: KubeObject;
}

export function mutatingWebhooks({ index, caller }: Parts): AdmissionPlugin {
  const rounds = new WeakMap<AdmissionRequest, FirstRound>();
  return {
    name: 'MutatingAdmissionWebhook',
    handles: () => index.hooks.length > 0,
    needsRecent: needsRecent(index),
    async mutate(request, context) {
      const first = rounds.get(request);
      if (first && request.object && !sameJson(request.object, first.after)) {
        for (const id of first.invoked) first.again.add(id);
      }
      const hooks = [...index.hooks.entries()].filter(([, { id }]) => !first || first.again.has(id));
      const { invoked, again, changed } = await callInOrder(caller, { hooks, round: first ? 1 : 0, request, context });
      if (first || !request.object) return;
      rounds.set(request, { invoked, again, after: copyJson(request.object) });
      // The built-in plugins must see a webhook's changes.
      if (changed) request.again = true;
    },
  };
}

interface Round {
  /** The webhooks, with their positions among all webhooks. */
  hooks: readonly [number, Hook][];
  round: 0 | 1;
  request: AdmissionRequest;
  context: AdmissionContext;
}

async function callInOrder(
  caller: HookCaller,
  { hooks, round, request, context }: Round,
): Promise<{ invoked: Set<string>; again: Set<string>; changed: boolean }> {
  const invoked = new Set<string>();
  const again = new Set<string>();
  let changed = false;
  for (const [index, hook] of hooks) {
    const query = await caller.requestFor(hook, request, context);
    if (!query) continue;
    const at = { round, index };
    let mutated = false;
    try {
      const response = await caller.request(hook, query, at);
      if (response && hasOperations(response)) {
        mutated = await applyResponse(hook, request, query, response);
        notePatch(request.notes, at, hook, response);
      }
    } finally {
      noteMutation(request.notes, at, hook, mutated);
    }
    if (mutated) {
      changed = true;
      for (const id of invoked) again.add(id);
    }
    if (hook.webhook.reinvocationPolicy === 'IfNeeded') invoked.add(hook.id);
  }
  return { invoked, again, changed };
}

/** An empty patch changes nothing, so it is also valid for a DELETE. Knative's webhooks write it as `null`, as Go does with a nil slice. */
function hasOperations({ patch }: ReviewResponse): boolean {
  return Boolean(patch) && !/^\s*(null|\[\s*\])\s*$/.test(Buffer.from(patch ?? '', 'base64').toString('utf8'));
}

/** Replaces the object by the patched one. False when nothing changed. Rejects with StatusError 500 when the patch does not apply. */
async function applyResponse(
  { webhook }: Hook,
  request: AdmissionRequest,
  { version, request: { object: shown } }: HookInput,
  { patch = '', patchType }: ReviewResponse,
): Promise<boolean> {
  const { kind } = request.target.resolved;
  const refuse = (why: string) => internalError(`admission webhook ${JSON.stringify(webhook.name)} ${why}`);
  if (patchType !== 'JSONPatch') throw refuse(`returned an unsupported patch type ${JSON.stringify(patchType)}`);
  if (!request.object || !shown) throw refuse('attempted to modify the object, which is not supported for this operation');
  const own = hasOwnForm(request);
  const resolved = { kind, version };
  const before = own ? fromStorage(resolved, shown) : shown;
  let patched: KubeObject;
  try {
    patched = applyJsonPatch(copyJson(before), readJson(Buffer.from(patch, 'base64').toString('utf8'))) as KubeObject;
  } catch (error) {
    throw internalError(errorMessage(error));
  }
  if (own && (patched.apiVersion !== before.apiVersion || patched.kind !== before.kind)) {
    throw refuse('changed the type of the object');
  }
  return takeChanged(request, version, patched);
}
