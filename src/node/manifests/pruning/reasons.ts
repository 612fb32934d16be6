/** Explains why a dropped object is still there, for status, alerts, Events and `kontiki manifests prune`. Pure. */
import { listed } from '../../../machinery/words.ts';
import { sourceName } from '../applied-sources.ts';
import type { PendingObject, PruneReport } from './records.ts';

const reasons: Record<Exclude<PendingObject['reason'], 'empty' | 'needed'>, string> = {
  annotation: 'its annotation asks for a confirmation',
  bulk: 'more than half of the objects were dropped',
  cascade: 'volumes or other protected objects would be deleted with it',
  data: 'data may be lost with it',
  differs: 'nodes have different copies of the file',
  'emptied-file': 'a file of the commit is empty',
  incomplete: 'not all sources are read and applied',
  'older-file': 'the file was replaced by an older one',
  'other-origin': 'the manifests now come from another node, URL, branch or path',
  refused: 'the API refused to prune it',
  renamed: 'a file seems to have been renamed',
  restored: 'the cluster was restored since the source was last applied',
  skipped: 'it is in a skipped file',
  'source-removed': 'the repository is no longer in the settings',
  truncated: 'a file may be cut off: its last line has no line break',
  unknown: 'it is not known whether the source created it',
  'unknown-skipped': 'it may be in a skipped file that cannot be parsed',
};

export function reasonText({ reason, needed }: PendingObject, { emptySources }: Pick<PruneReport, 'emptySources'>): string {
  if (reason === 'needed') return `${needed} would be deleted with it, and is kept or still wanted`;
  if (reason !== 'empty') return reasons[reason];
  return `there are no objects in ${emptySources.length > 0 ? listed(emptySources.map(sourceName)) : 'the manifests directory'}`;
}
