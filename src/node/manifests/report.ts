/** What `kontiki status` tells of manifests that the cluster follows. */
import type { StoreReader } from '../../store/types.ts';
import { appliedSources, type MadeObject } from './applied-sources.ts';
import { fileSources } from './file-sources.ts';
import { controlPlane, fileId, gitPrefix } from './keeper.ts';
import { type Pause, savedFiles } from './saved-files.ts';

export interface ManifestStatus {
  /** The name of the file in the folder, or of the repository. */
  name: string;
  kind: 'file' | 'git';
  /** What was applied last, such as a commit. */
  title?: string;
  /** The machines that have the file. */
  on?: string[];
  /** Those with another file of that name, which does not count. */
  differing?: string[];
  /** Why nothing is applied or removed now. */
  pause?: Pause;
  isDone: boolean;
  objects: number;
  problems: string[];
  /** Why a repository cannot be read now. */
  trouble?: string;
  /** Objects that somebody has changed, and which fields; `deleted` for those that are gone. */
  changed: { object: string; fields: string[] | 'deleted' }[];
}

const nameOf = ({ resource: { kind }, namespace, name }: MadeObject) => `${kind} ${namespace ? `${namespace}/` : ''}${name}`;

/** `store` shows these records decrypted. */
export function manifestStatus(store: StoreReader): ManifestStatus[] {
  const applied = new Map(appliedSources(store).map(({ source }) => [source.id, source]));
  const about = (id: string) => {
    const { objects = [], problems = [], isDone = false, title, trouble } = applied.get(id) ?? {};
    const changed = objects.flatMap((made) => (made.changed ? [{ object: nameOf(made), fields: made.changed }] : []));
    return { ...(title && { title }), ...(trouble && { trouble }), isDone, objects: objects.length, problems, changed };
  };
  const files = fileSources(savedFiles(store), controlPlane(store));
  const ofFiles = files.map(
    ({ name, on, differing, pause }): ManifestStatus => ({
      name,
      kind: 'file',
      on,
      ...(differing.length > 0 && { differing }),
      ...(pause && { pause }),
      ...about(fileId(name)),
    }),
  );
  // What a removed file has made is about to go.
  const others = [...applied.keys()].filter((id) => !files.some(({ name }) => fileId(name) === id));
  const rest = others.map((id): ManifestStatus => {
    return { name: id.slice(id.indexOf('/') + 1), kind: id.startsWith(gitPrefix) ? 'git' : 'file', ...about(id) };
  });
  return [...ofFiles, ...rest];
}
