/** Three nodes: streams that cross nodes, volumes that move, and members. */
import { resolve } from 'node:path';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { readLab } from '../../../src/local-cluster/state/state.ts';
import { bytesOf, claimOf, deploymentOf, podSpecWith, write, yamlOf } from '../inputs.ts';
import { change, type Group, read } from '../types.ts';
import { startServer, streams } from './pods.ts';

const ready = 'kubectl rollout status deployment/db --timeout 2m';
const nodeOfDb = { after: `${ready}; kubectl get pods -l app=db -o wide` };
const noPull = { after: `timeout 60 sh -c 'while kontiki what-if peer-3 fails | grep -i pull; do sleep 1; done'` };
const members = { after: 'kontiki member list' };

export const nodes: Group = {
  starts: 'three nodes',
  isHeavy: true,
  async prepare(site) {
    const { random, amount, sh } = site;
    await sh(`kubectl config set-cluster $(kubectl config view -o jsonpath={.clusters[0].name}) \
      --server https://127.0.0.1:${readLab(resolve('lab')).peers[0]!.localPort}`);
    await startServer(site, { nodeName: 'peer-2' });

    write('data.bin', bytesOf(random, amount(8 * 2 ** 20)));
    write('db.yaml', yamlOf([claimOf('data'), deploymentOf(random, 'db', 1, podSpecWith(random, ['data']))]));
    writeImageArchive('next.tar', busyboxImage('kontiki.test/next:1', { files: { payload: { from: 'data.bin' } } }));
    await sh(`kubectl cordon peer-2 peer-3; kubectl create -f db.yaml; ${ready}; kubectl uncordon peer-2 peer-3
      kubectl exec -i deployment/db -- sh -c 'cat >/data/file' <data.bin`);
  },
  cases: [
    ...streams,
    read('kontiki logs --grep $word', 'ERROR $word'),
    read('kontiki status', 'peer-2'),
    read('kontiki dev status --dir lab', 'peer-3'),
    read('kontiki dev ports --dir lab', '\\S'),
    read('kontiki dev shell --dir lab 1 echo $word', '^$word$'),
    change('kontiki dev load --dir lab busybox.tar', 'busybox'),
    change('kontiki dev image import --dir lab busybox.tar', 'peer-3'),
    change('kontiki image import next.tar -n default', 'next:1'),

    change('kontiki volume move data --to peer-3', 'Running.*peer-3', nodeOfDb),
    change('kontiki volume mirror data --restart', 'Running', nodeOfDb),
    read('kontiki volume verify data', 'data'),
    change(
      `kubectl set image deployment/db main=kontiki.internal/default/next:1 && ${ready} # and its standby image`,
      'successfully',
      noPull,
    ),
    read('kontiki what-if peer-3 fails', 'db'),
    read('kontiki member remove peer-3 --evacuate --force 2>&1 || [ $? = 1 ] # only the plan', 'default/data'),
    change('kontiki volume evacuate peer-3', 'Running', nodeOfDb),

    change('kontiki member demote peer-3 --force', 'peer-3.*worker', members),
    change('kontiki member promote peer-3', 'peer-3.*(voter|follower|learner)', members),
    change('kontiki member auto peer-3', 'peer-3', members),
    change('kontiki member remove peer-3 --evacuate --force --yes', '^0$', {
      after: 'kubectl get nodes | grep -c peer-3 || true',
    }),
  ],
};
