/**
 * Who may reuse a stored layer (ADR 40). Anyone can run a registry whose image lists the digest of another's private layer. A
 * grant is a credential mark or the name of a repository.
 */
import { anonymousMark, type ImageMarks } from './image-marks.ts';
import type { ImageRecords } from './image-records.ts';

interface Stores {
  records: Pick<ImageRecords, 'all' | 'digestsOf'>;
  marks: Pick<ImageMarks, 'isOpenTo' | 'marksOf'>;
}

/** The layers of the images that one of these grants opens. */
export function layersOpenTo(grants: readonly string[], { records, marks }: Stores): Set<string> {
  const isOfRepository = (id: string) => records.digestsOf(id).some((name) => grants.includes(repositoryGrant(name)));
  const open = records.all().filter(({ id }) => marks.isOpenTo(id, grants) || isOfRepository(id));
  return new Set(open.flatMap(({ diffIds }) => diffIds));
}

/** The layers of the images that were pulled without credentials. */
export function publicLayers({ records, marks }: Stores): Set<string> {
  const open = records.all().filter(({ id }) => marks.marksOf(id)?.includes(anonymousMark));
  return new Set(open.flatMap(({ diffIds }) => diffIds));
}

/** `name` may end in a digest. A registry that serves a manifest also serves the other layers of its repository. */
export const repositoryGrant = (name: string): string => `repository/${name.split('@')[0]}`;
