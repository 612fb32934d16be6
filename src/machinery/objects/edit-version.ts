/** Tells an edit of an object from a change of its status. */
import { createHash } from 'node:crypto';
import type { KubeObject } from '../kinds/types.ts';

/** Changes when the object is edited, but not with its status, which can change by itself. */
export function versionOf({ status, metadata, ...wanted }: KubeObject & { status?: unknown }): string {
  const { resourceVersion, managedFields: _, ...kept } = metadata;
  // Without a status every version counts. For a Secret this reveals nothing of its content.
  if (status === undefined) return `${metadata.uid}/${resourceVersion}`;
  return createHash('sha256')
    .update(JSON.stringify([kept, wanted]))
    .digest('base64');
}
