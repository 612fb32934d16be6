/** Creates an object: POST to a collection. */

import type { KubeObject } from '../../machinery/kinds/types.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { alreadyExists, isReason } from '../../machinery/values/status.ts';
import { groupResource } from '../objects/kind-table.ts';
import { dropRepeatedOwners, generateName, namesVersion, newUid, versionOfNew } from '../objects/object-metadata.ts';
import { badName, invalidObject } from '../objects/refused-object.ts';
import { objectOf } from '../objects/stored-objects.ts';
import { checkIdentity, decodeInput } from '../requests/object-input.ts';
import { outcomeOf } from '../requests/outcome.ts';
import type { NamedTarget, Outcome, Target, WriteOptions } from '../requests/types.ts';
import { systemUser } from '../requests/user.ts';
import { planCreation } from './creation.ts';
import { type Track, updateTracker } from './field-tracking.ts';
import { checkObjectSize } from './object-size.ts';
import { isUnclaimed } from './unclaimed-definitions.ts';
import { planUpdate } from './update.ts';
import { type WriteContext, writeLoop } from './write-loop.ts';

/** Names that are tried for `generateName`. If all are taken, the request gets 409. */
const generatedNameTries = 8;

/** May change `body`. */
export async function createObject(
  context: WriteContext,
  target: Target,
  body: unknown,
  options: WriteOptions,
): Promise<Outcome> {
  await context.turns.afterStep(target.lane);
  checkObjectSize(context, target, body, options);
  await context.turns.afterStep(target.lane);
  const input = decodeInput(target.resolved, body, options);
  dropRepeatedOwners(input, options.warnings);
  checkIdentity(target, input);
  const base = input.metadata.name ? undefined : input.metadata.generateName;
  for (let count = 1; ; count++) {
    if (base) input.metadata.name = generateName(base, context.random);
    try {
      return await createNamed(context, target, input, options);
    } catch (error) {
      if (!base || count === generatedNameTries || !isReason(error, 'AlreadyExists')) throw error;
    }
  }
}

async function createNamed(context: WriteContext, target: Target, input: KubeObject, options: WriteOptions): Promise<Outcome> {
  const { name = '' } = input.metadata;
  const { kind } = target.resolved;
  const nameError = badName(name);
  if (nameError) throw invalidObject(kind, name, [nameError]);
  const named: NamedTarget = { ...target, name };
  if (target.notes) target.notes.madeName = name;
  const uid = newUid(context.random);
  const track = updateTracker(context, named, options, 'CreateOptions');
  // A dry run stores nothing, so the version does not matter.
  const unfit = namesVersion(input) && !options.dryRun;
  const done = await writeLoop(context, named, options.dryRun, async (record) => {
    // Validation errors take precedence over a name conflict.
    const plan = await planCreation(context, named, copyJson(input), { uid, track, options });
    if (unfit) throw versionOfNew();
    if (!record) return plan;
    const existing = objectOf(record);
    if (target.user !== systemUser && isUnclaimed(kind, existing)) {
      const { uid: _, ...metadata } = input.metadata;
      const asNew: Track = (__, next) => track(undefined, next, undefined);
      return planUpdate(context, named, record, copyJson({ ...input, metadata }), { track: asNew, options });
    }
    const leaving = existing.metadata.deletionTimestamp !== undefined;
    throw alreadyExists(groupResource(kind), name, { generated: Boolean(input.metadata.generateName), leaving });
  });
  return outcomeOf(target.resolved, done, 201);
}
