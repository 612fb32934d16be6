/** Stores releases. Each is a Secret, since it has the project's configuration. */

import { createHash } from 'node:crypto';
import { gunzipSync, gzipSync } from 'node:zlib';
import { objectName } from '../../compose/names.ts';
import type { KubeObject, Secret } from '../../machinery/kinds/types.ts';
import { isImportedName, keptImagesAnnotation } from '../../machinery/pods/imported-images.ts';
import * as r from '../../machinery/resources/resources.ts';
import { holderAnnotation, type ReleaseState, releaseLabel, stateAnnotation } from '../../machinery/workloads/compose-release.ts';
import { removeAll, templateOf } from '../project/project-objects.ts';
import { type Api, failed, type Reporter } from '../session.ts';
import type { Release } from './history.ts';
import type { Snapshot } from './snapshot.ts';

export interface Body {
  description: string;
  rollbackOf?: number | undefined;
  /** Of a good release, its result. Of an unfinished one, the state to return to, if there is one. */
  snapshot?: Snapshot | undefined;
  /** Whether it may have changed an object. */
  hasBegun?: boolean;
  left?: Release['left'];
}

export interface ReleaseRecord extends Release, Body {
  secret: Secret;
}

/** Compressed. A project that exceeds it gets a record without its Secrets and ConfigMaps. */
const recordBytesMax = 900 << 10;
/** A record that expands to more counts as damaged. */
const expandedBytesMax = 64 << 20;

/** In order. */
export async function recordsOf({ client, namespace }: Api, project: string): Promise<ReleaseRecord[]> {
  const { items } = await client.list(r.secrets, { namespace, labelSelector: `${releaseLabel}=${project}` });
  return items.map(recordOf).sort((a, b) => a.number - b.number);
}

export function recordOf(secret: Secret): ReleaseRecord {
  const { name, namespace, annotations } = secret.metadata;
  try {
    const text = gunzipSync(Buffer.from(secret.data?.release ?? '', 'base64'), { maxOutputLength: expandedBytesMax });
    const state = annotations?.[stateAnnotation] as ReleaseState;
    return { ...(JSON.parse(text.toString()) as Body & { number: number }), state, secret };
  } catch (error) {
    throw failed(`the record of a release is damaged; remove it: kubectl delete secret ${name} -n ${namespace}`, error);
  }
}

export function secretOf(project: string, { state, ...body }: Release & Body, holder: string, reporter?: Reporter): Secret {
  // `a_b` and `a-b` are different projects.
  const hash = createHash('sha256').update(project).digest('hex').slice(0, 8);
  const prefix = objectName(project) === project ? project : `${objectName(project)}--${hash}`;

  const annotations = { ...imageAnnotations(body.snapshot?.objects ?? []), [stateAnnotation]: state, [holderAnnotation]: holder };
  const metadata = { name: `compose-release-${prefix}-${body.number}`, labels: { [releaseLabel]: project }, annotations };
  return { apiVersion: 'v1', kind: 'Secret', metadata, data: { release: compressed(body, reporter).toString('base64') } };
}

function compressed(body: Body, reporter: Reporter | undefined): Buffer {
  const whole = gzipSync(JSON.stringify(body));
  if (whole.length <= recordBytesMax || !body.snapshot) return whole;

  reporter?.warn("the project is too large for a release's record: a rollback keeps its mutable Secrets and ConfigMaps");
  const objects = body.snapshot.objects.map((object) => ({ ...object, data: undefined, binaryData: undefined }));
  return gzipSync(JSON.stringify({ ...body, snapshot: { ...body.snapshot, objects } }));
}

export function removeRecords(api: Api, records: readonly ReleaseRecord[]): Promise<void> {
  const secrets = records.map(({ secret }) => ({ resource: r.secrets, object: secret }));
  return removeAll(api, secrets);
}

/** The images of the objects count as used for as long as their record exists. */
export function imageAnnotations(objects: readonly KubeObject[]): Record<string, string> {
  const images = importedImagesIn(objects);
  return images.length > 0 ? { [keptImagesAnnotation]: images.join(',') } : {};
}

export function importedImagesIn(objects: readonly KubeObject[]): string[] {
  const specs = objects.flatMap((object) => templateOf(object)?.spec ?? []);
  const containers = specs.flatMap(({ containers, initContainers = [] }) => [...containers, ...initContainers]);
  return [...new Set(containers.flatMap(({ image }) => image ?? []).filter(isImportedName))];
}
