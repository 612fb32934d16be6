/** Changes the content of a release record. Pure. */
import { stringify } from 'yaml';
import type { KubeObject } from '../kinds/types.ts';
import type { Parser } from '../manifests/pacer.ts';
import { isSmallRelease, manifestDocuments, manifestObjects, packRelease, unpackRelease } from './helm-releases.ts';

export interface ReleaseEdit {
  /** Members to set. */
  info?: object;
  /** The objects to remove from the manifest, by `manifestKey`. */
  forgotten?: ReadonlySet<string>;
}

export const manifestKey = ({ apiVersion, kind, metadata: { namespace, name } }: KubeObject): string =>
  JSON.stringify([apiVersion, kind, typeof namespace === 'string' ? namespace : '', name]);

/** The text and the result are those of `packedRelease`. Undefined for a damaged record. */
export const releaseEditor: Parser<ReleaseEdit & { text: string }, string | undefined> = {
  name: 'helmReleaseEdit',
  isQuick: ({ text }) => isSmallRelease(text),
  parse({ text, info, forgotten }) {
    const content = unpackRelease(text);
    if (!content) return undefined;
    if (info) content.info = { ...content.info, ...info };
    if (forgotten) content.manifest = without(content.manifest ?? '', forgotten);
    return packRelease(content);
  },
};

function without(manifest: string, forgotten: ReadonlySet<string>): string {
  const documents = manifestDocuments(manifest).flatMap((text) => {
    // The document may be a List.
    const objects = manifestObjects(text);
    const kept = objects.filter((object) => !forgotten.has(manifestKey(object)));
    return kept.length === objects.length ? text : kept.map((object) => `---\n${stringify(object, { version: '1.1' })}`);
  });
  return documents.join('');
}
