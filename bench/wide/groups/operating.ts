/** What an administrator asks of a cluster that has objects, a history and users. */
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { configMaps, secrets } from '../../../src/machinery/resources/resources.ts';
import { keyFileOf, saveArchive } from '../../../src/migrate-engine/archive.ts';
import { archiveOf, entry } from '../../../test/unit/migrate-engine/fixtures.ts';
import { runConcurrently } from '../../measure.ts';
import { inDefault } from '../../one-node/waiting.ts';
import { writeUsage } from '../../week-usage.ts';
import { appsOf, createPendingPods, deploymentOf, mapOf, namesOf, textOf, wordOf, write, yamlOf } from '../inputs.ts';
import { change, type Group, read, type Site } from '../types.ts';

/** Changes the ConfigMap `app` often, and reads as many Secrets. Sets `revision` to that before the changes. */
async function makeHistory({ client, random, amount, set }: Site): Promise<void> {
  const app = process.env.app!;
  set({ revision: (await client.list(configMaps, inDefault)).resourceVersion });
  const names = (await client.list(secrets, inDefault)).items.map(({ metadata }) => metadata.name);
  await runConcurrently(4, amount(200), async (index) => {
    await client.patch(configMaps, app, 'merge', { data: { level: wordOf(random) } }, inDefault);
    await client.get(secrets, names.at(-1 - (index % names.length))!, inDefault);
  });
}

async function writeExport({ random, amount, set }: Site): Promise<void> {
  const names = namesOf(random, amount(20));
  const entries = names.map((name) => entry(configMaps, name, { data: mapOf(random, 10, () => textOf(random, 60)) }));
  const { secret, recipient } = await newRecoveryKey();
  mkdirSync('export');
  write(keyFileOf('export'), secret);
  await saveArchive('export', { ...archiveOf(...entries), recipient });
  set({ moved: names.at(-1)! });
}

const settings = { after: 'kubectl get clustersettings cluster -o yaml' };

export const operating: Group = {
  starts: 'node',
  async prepare(site) {
    const { random, amount, set, sh } = site;
    const apps = yamlOf(appsOf(site, 8));
    write('apps.yaml', apps);
    write('other.yaml', apps.replaceAll('namespace: default', 'namespace: other'));
    write('web.yaml', yamlOf([deploymentOf(random, 'web', 1)]));
    await sh(`kubectl create namespace other; kubectl create -f apps.yaml -f web.yaml
      kubectl expose deployment web --port 80; kubectl rollout status deployment/web`);
    await createPendingPods(site, 100);
    await makeHistory(site);
    await writeExport(site);

    const receiver = createServer((_, response) => response.end());
    await once(receiver.listen(9_000, '127.0.0.1'), 'listening');
    const web = (await sh('kubectl get pods -l app=web -o jsonpath={.items[0].metadata.name}')).trim();
    set({ web, user: wordOf(random), replicas: amount(50), receiver: 'http://127.0.0.1:9000/' });
    await sh(`for user in ${namesOf(random, amount(1)).join(' ')}; do kontiki access add $user --role view; done`);
  },
  cases: [
    read('kontiki status', 'solo'),
    read('kontiki version # on a node', 'solo'),
    read('kontiki doctor -o json || [ $? = 1 ]', '"about": "checklist"'),
    read('kontiki doctor --bundle $(mktemp -u).tar.gz', '\\.tar\\.gz'),
    read('kontiki config show', 'nodeName'),
    read('kontiki kubeconfig', 'client-certificate-data'),
    read('kontiki member list', 'solo'),
    read('kontiki alert list -o json', '^[[{]'),
    read('kontiki ui --no-open', '/ui/#'),
    read('kontiki upgrade check', '\\d+\\.\\d+\\.\\d+'),
    read('kontiki upgrade status', 'solo'),
    read('kontiki manifests prune --yes', '[Nn]othing|[Nn]o '),

    read('kontiki why cluster', '\\S'),
    read('kontiki why pod/$pod', '$pod'),
    read('kontiki why deployment/web', 'web'),
    read('kontiki why connection $web web:80 || [ $? = 1 ]', '$web'),
    read('kontiki what-if solo fails', 'If solo failed'),
    read('kontiki what-if drain solo', 'web'),
    read('kontiki what-if scale deployment/web $replicas', 'web'),
    read('kontiki what-if apply -f other.yaml', 'would be created'),

    read('kontiki history configmap/$app', 'level'),
    read('kontiki history deployment/$app', 'kubectl'),
    read('kontiki diff configmap/$app --at $revision', 'level: first'),
    read('kubectl get pods --kubeconfig past.kubeconfig', '^$pod ', {
      before: 'kontiki kubeconfig --at $revision --kubeconfig $KUBECONFIG --file past.kubeconfig',
    }),
    read('kontiki audit', '$app'),
    read('kontiki audit secret/$app', '$app'),
    read('kontiki audit --user nobody -o json', '\\[\\]'),
    change('kontiki restore configmap/$app --at $revision --yes', '^first', {
      after: 'kubectl get configmap $app -o jsonpath={.data.level}',
    }),
    change('kontiki restore namespace/other --yes', '^deployment.apps/$app$', {
      before: 'kubectl create -f other.yaml; kubectl delete namespace other',
      after: 'kubectl get deployments -n other -o name',
    }),
    change('kontiki migrate import export --yes', '^configmap/$moved$', { after: 'kubectl get configmaps -A -o name' }),

    change('kontiki access add $user --role edit -n default', 'client-certificate-data'),
    change('kontiki access renew $user', 'client-certificate-data'),
    read('kontiki access list', '$user'),
    change('kontiki access revoke $user --issued --yes', '$user'),
    change('kontiki member add', '--join'),
    change('kontiki token create', '^\\S{20,}$'),
    read('kontiki token list -o json', '"id"'),
    change('kontiki token revoke $id', '$id', {
      before: async ({ sh, set }) => set({ id: /"id": ?"(.+?)"/.exec(await sh('kontiki token list -o json'))![1]! }),
    }),
    change('kontiki key rotate', '"rotated": true'),
    change('kontiki key rotate --secrets', '"rotated": true'),

    change('kontiki setup dismiss firewall', 'firewall', settings),
    read('kontiki setup addresses --api 10.99.0.200 --dry-run', '10\\.99\\.0\\.200'),
    change(`kontiki setup alerts webhook <<<$receiver$'\\n'`, 'webhook', settings),
    change('kontiki setup heartbeat <<<$receiver', 'heartbeat', settings),
  ],
};

/** Three days and a month of 20 pods and some Jobs. */
export const usage: Group = {
  starts: 'node',
  isHeavy: true,
  async prepare({ amount, random }) {
    const minutes = amount(3 * 24 * 60);
    const startMs = Date.now() - (minutes + 1) * 60_000;
    await writeUsage('data/agent/usage', { pods: 15 + random.int(10), jobsEach5Minutes: 1, minutes, startMs });
  },
  cases: [
    read('kontiki top nodes --since 30d', 'solo|machine'),
    read('kontiki top pods -A', 'pod-9'),
    read('kontiki top pods -A --since 30d', 'pod-9'),
    read('kontiki top pod pod-9 --since 30d', 'pod-9'),
  ],
};

export const migration: Group = {
  starts: 'a control plane of Kubernetes',
  isHeavy: true,
  async prepare(site) {
    write('apps.yaml', yamlOf(appsOf(site, 8)));
    await site.sh('kubectl create -f apps.yaml');
  },
  cases: [change('kontiki migrate export export', '^export.key$', { after: 'ls' })],
};
