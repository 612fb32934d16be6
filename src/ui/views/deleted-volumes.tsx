/** The volume trash: the data of deleted PVCs that the nodes still keep. */
import { deletedVolumesCodec } from '../../machinery/volumes/codecs.ts';
import { type DeletedVolumes, deletedVolumesPath } from '../../machinery/volumes/deleted-volumes.ts';
import { usePolled } from '../client/polling.ts';
import { Ago } from '../parts/times.tsx';

/** Each refresh queries every node. */
const refreshMs = 30_000;

export function VolumeTrash({ namespace }: { namespace: string | undefined }) {
  const { result, failure } = usePolled<DeletedVolumes>(deletedVolumesPath, refreshMs, deletedVolumesCodec);
  const items = result?.items.filter(({ claim }) => !namespace || claim?.startsWith(`${namespace}/`)) ?? [];
  const unreachable = result?.unreachable ?? [];
  if (items.length === 0 && unreachable.length === 0 && !failure) return null;
  return (
    <section aria-label="Volume trash">
      <h2>Volumes in the trash</h2>
      {failure && <p class="note">Failed to list the trash: {failure}</p>}
      {items.length > 0 && <p class="note">Restore the PVC or its namespace to get its data back.</p>}
      <ol class="events">
        {items.map(({ claim, volume, handle, node, deletedAt, expiresAt }) => (
          <li key={`${node}/${handle}`}>
            <Ago at={deletedAt} /> <strong>{claim ?? volume}</strong> on {node}
            {expiresAt && `, kept until ${new Date(expiresAt).toLocaleString()}`}
          </li>
        ))}
      </ol>
      {unreachable.length > 0 && <p class="note">No response from {unreachable.join(', ')}.</p>}
    </section>
  );
}
