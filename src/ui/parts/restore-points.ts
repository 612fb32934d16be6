/** Finds the revision to restore for a change in the history. Pure. */
interface HistoryChange {
  revision: number;
  type: string;
  fields: readonly { path: string }[];
}

/** The revision before a change; `changes` are newest first. Undefined: the object did not exist before. */
export function revisionBefore(changes: readonly HistoryChange[], index: number): number | undefined {
  const change = changes[index];
  if (!change || change.type === 'created') return undefined;
  if (change.type !== 'deleted') return change.revision - 1;
  const older = changes.slice(index + 1);
  const end = older.findIndex(({ type }) => type !== 'changed');
  // An object that waits for others is first marked for deletion.
  const mark = older
    .slice(0, end < 0 ? undefined : end)
    .find(({ fields }) => fields.some(({ path }) => path === 'metadata.deletionTimestamp'));
  return (mark ?? change).revision - 1;
}
