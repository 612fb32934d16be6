/** The nodes, and cluster-wide actions: add a node, save a backup. */
import { useState } from 'preact/hooks';
import { call, request } from '../client/call.ts';
import { useAllPermissions } from '../client/permissions.ts';
import type { Work } from '../client/tasks.ts';
import { ActionButtons } from '../parts/action-buttons.tsx';
import { Command } from '../parts/command.tsx';
import { save } from '../parts/files.ts';
import { KindList } from './kind-list.tsx';

const [joinPath, snapshotPath] = ['/kontiki/join-token', '/kontiki/snapshot'];

interface JoinOffer {
  address: string;
  token: string;
}

export function Nodes() {
  const { mayPost } = useAllPermissions();
  const [offer, setOffer] = useState<JoinOffer>();
  const join = async () => {
    setOffer(await call<JoinOffer>(joinPath, { method: 'POST' }));
    return 'The join command is shown below.';
  };
  const actions = [
    ...(mayPost(joinPath) ? [{ name: 'Add node', run: join }] : []),
    ...(mayPost(snapshotPath) ? [{ name: 'Download backup', question: snapshotQuestion, run: saveSnapshot, isOurs: true }] : []),
  ];
  return (
    <>
      {actions.length > 0 && (
        <div class="actions">
          <ActionButtons actions={actions} />
        </div>
      )}
      {offer && <JoinCommand {...offer} onClose={() => setOffer(undefined)} />}
      <KindList name="nodes" namespace={undefined} />
    </>
  );
}

function JoinCommand({ address, token, onClose }: JoinOffer & { onClose(): void }) {
  const command = `echo ${token} | kontiki install --join ${address} --token-file -`;
  return (
    <section class="card" aria-label="Add node">
      <p>
        Install the Kontiki package on the new host, then run this command there as root. The join token is valid for one node and
        expires in an hour.
      </p>
      <Command text={command} />
      <p class="note">
        Without the package:{' '}
        <code>
          kontiki up --join {address} --token-file - &lt;&lt;&lt; {token}
        </code>
        . Anyone with this token can join a node to the cluster.
      </p>
      <button type="button" onClick={onClose}>
        Close
      </button>
    </section>
  );
}

const snapshotQuestion =
  'Download a backup of the cluster state? It does not include volume data. Unless the cluster has a recovery key, anyone with this file can read all objects except Secrets, so keep it safe.';

const saveSnapshot: Work = async (report, signal) => {
  report('Creating the backup …');
  const content = await (await request(snapshotPath, { method: 'POST', accept: '*/*', signal })).blob();
  const name = `kontiki-${new Date().toISOString().slice(0, 16).replace(':', '')}.snapshot`;
  save(name, content);
  const isEncrypted = (await content.slice(0, 18).text()) === 'age-encryption.org';
  const needed = isEncrypted
    ? 'To restore it you need the recovery key'
    : 'To restore its Secrets you also need a copy of cluster.key from a control-plane node';
  return `Saved as ${name}. To verify it: kontiki backup verify. ${needed}.`;
};
