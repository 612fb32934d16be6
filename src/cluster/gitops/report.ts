/** What `kontiki status` tells of manifests that the cluster follows. */
import type { StoreReader } from '../../store/types.ts';
import { appliedSources, fileId, isRepository, nameOf, sourceName } from './applied-sources.ts';
import { fileSources } from './file-sources.ts';
import { reasonText } from './pruning/reasons.ts';
import { type PendingObject, pruneReport } from './pruning/records.ts';
import { type Pause, savedDirectories, savedFiles } from './saved-files.ts';
import { controlPlane } from './survey.ts';

export interface ManifestStatus {
  /** The name of the file in the folder, or of the repository. */
  name: string;
  /** `directory`: a node's manifests directory as a whole. It is listed only while it is not read in full. */
  kind: 'file' | 'git' | 'directory';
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
  /** Entries of a repository or directory that may hold manifests and were not read. */
  unread?: string[];
  /** The YAML and JSON files that are skipped because they are no manifests. */
  skipped?: string[];
  /** The file or repository is gone, and only dropped objects are left. */
  isRemoved?: true;
  /** The objects that the source has dropped and that are not pruned. `why` is `reason` as text. */
  pending?: (Pick<PendingObject, 'object' | 'action' | 'reason'> & { why: string })[];
  /** The errors, of any source, that keep them from being pruned. */
  pruneErrors?: string[];
}

/** `store` shows these records decrypted. */
export function manifestStatus(store: StoreReader): ManifestStatus[] {
  const applied = new Map(appliedSources(store).map(({ source }) => [source.id, source]));
  const report = pruneReport(store);
  const errors = [...report.blockers, ...report.failures];
  const pendingOf = Map.groupBy(report.pending, ({ source }) => source);
  const about = (id: string) => {
    const {
      objects = [],
      dropped = [],
      problems = [],
      isDone = false,
      title,
      trouble,
      unread,
      ignored,
      version,
    } = applied.get(id) ?? {};
    const changed = objects.flatMap((made) => (made.changed ? [{ object: nameOf(made), fields: made.changed }] : []));
    const pending = (dropped.length > 0 ? (pendingOf.get(id) ?? []) : []).map((one) => {
      const { object, action, reason } = one;
      return { object, action, reason, why: reasonText(one, report) };
    });
    return {
      ...(title && { title }),
      ...(trouble && { trouble }),
      isDone,
      objects: objects.length,
      problems,
      changed,
      ...(unread && { unread }),
      ...(ignored && { skipped: ignored }),
      ...(version === '' && isDone && !trouble && { isRemoved: true as const }),
      ...(pending.length > 0 && { pending }),
      ...(pending.length > 0 && errors.length > 0 && { pruneErrors: errors }),
    };
  };
  const present = controlPlane(store);
  const files = fileSources(savedFiles(store), present);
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
  const others = [...applied.keys()].filter((id) => !files.some(({ name }) => fileId(name) === id));
  const rest = others.map((id): ManifestStatus => {
    return { name: sourceName(id), kind: isRepository(id) ? 'git' : 'file', ...about(id) };
  });
  const directories = savedDirectories(store)
    .filter(({ nodeName, problems }) => present.has(nodeName) && problems.length > 0)
    .map(({ nodeName, problems: unread }): ManifestStatus => {
      const name = `the directory on ${nodeName}`;
      return { name, kind: 'directory', isDone: false, objects: 0, problems: [], changed: [], unread };
    });
  return [...ofFiles, ...rest, ...directories];
}
