/** Previews the editor's text on top of what others have changed since the edit began. */
import { type Edit, type MergedEdit, mergeEditPath } from '../../machinery/manifests/pasted.ts';
import { call } from './call.ts';
import { Outdated } from './guarded-write.ts';
import { dryRun, type Place, readLive, type Write } from './previewed-write.ts';

export interface EditPreview {
  write: Write;
  after: string;
  /** The fields in which the write replaces a change by somebody else. */
  conflicts: readonly string[];
}

/** Writes nothing. `base` is the text from which the edit began. */
export async function previewEdit(place: Place, base: string, text: string): Promise<EditPreview> {
  const live = (await readLive(place)).text;
  if (live === '') throw new Outdated('It was deleted in the meantime.');

  const body: Edit = { text, ...(live !== base && { meanwhile: { base, live } }) };
  const { edited, json, conflicts } = await call<MergedEdit>(mergeEditPath, { method: 'POST', body });
  const write: Write = { ...place, how: 'replace', json, before: live };
  return { write, after: await dryRun(write, edited), conflicts };
}
