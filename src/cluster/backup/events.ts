/** Reports failed backups as Events on the Node. */
import type { Client } from '../../machinery/client/client.ts';
import { EventRecorder, type EventRecorderOptions } from '../../machinery/client/events.ts';
import { nodes } from '../../machinery/resources.ts';
import type { BackupNode } from '../../rpc/messages/backup.ts';

export function backupFailureEvents(
  options: Omit<EventRecorderOptions, 'component'> & { client: Client },
): (maker: BackupNode) => void {
  const recorder = new EventRecorder({ ...options, component: 'backup' });
  const { client, logger } = options;
  return ({ nodeName, to, problem }) => {
    client.get(nodes, nodeName).then(
      ({ metadata }) =>
        recorder.record(
          { apiVersion: 'v1', kind: 'Node', metadata },
          'Warning',
          'BackupFailed',
          `Backup to ${to}: ${problem?.message}`,
        ),
      (error: unknown) =>
        logger.debug({ nodeName, error }, 'failed to record an Event for the failed backup: cannot read the Node'),
    );
  };
}
