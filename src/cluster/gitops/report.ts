/** The GitOps section of `kontiki status`. */

import type { ManifestStatus } from '../../rpc/messages/gitops.ts';
import type { StoreReader } from '../../store/types.ts';
import { appliedSources, fileId, isRepository, nameOf, sourceName } from './applied-sources.ts';
import { fileSources } from './file-sources.ts';
import { reasonText } from './pruning/reasons.ts';
import { pruneReport } from './pruning/records.ts';
import { savedDirectories, savedFiles } from './saved-files.ts';
import { controlPlane } from './survey.ts';

/** `store` decrypts these records. */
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
