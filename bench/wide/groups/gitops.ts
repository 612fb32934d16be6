/** From a change of a source until the cluster has it. The wall time includes the wait for the next scan or fetch. */
import { readFileSync, renameSync } from 'node:fs';
import { resolve } from 'node:path';
import { configMaps } from '../../../src/machinery/resources/resources.ts';
import { untilWith } from '../../../test/support/until.ts';
import { appsOf, write, yamlOf } from '../inputs.ts';
import { type Case, change, type Group, type Site } from '../types.ts';

const until = untilWith({ intervalMs: 250, ignoresErrors: true });
const git = 'git -C repository -c user.name=bench -c user.email=bench@example.com';

/** A source has the namespace of its name. `stage` is not timed, and returns what publishes the manifests. */
function casesOf(namespace: string, stage: (site: Site, manifests: string) => Promise<() => unknown>): Case[] {
  return ['first', 'changed'].map((level) => {
    let publish: () => unknown;
    return change(`${namespace}: ${level === 'first' ? 'the first sync' : 'one change'}`, `^${level}$`, {
      async before(site) {
        const apps = readFileSync('apps.yaml', 'utf8').replaceAll('namespace: default', `namespace: ${namespace}`);
        publish = await stage(site, apps.replace(/^(.*)level: first/s, `$1level: ${level}`));
      },
      async run({ client }) {
        await publish();
        await until(async () => (await client.get(configMaps, process.env.app!, { namespace })).data?.level === level);
        return level;
      },
    });
  });
}

/** The cluster must not read half a file. */
function staged(file: string, content: string): () => void {
  write('staged', content);
  return () => renameSync('staged', `manifests/${file}`);
}

export const gitops: Group = {
  starts: 'node',
  isHeavy: true,
  async prepare(site) {
    write('apps.yaml', yamlOf(appsOf(site, 15)));
    await site.sh(`mkdir -p manifests/overlay; git init -q -b main repository
      for name in directory git kustomize helm; do kubectl create namespace $name; done`);
  },
  cases: [
    ...casesOf('directory', async (_, manifests) => staged('apps.yaml', manifests)),

    ...casesOf('kustomize', async (_, manifests) => {
      const labels = [{ pairs: { built: 'yes' } }];
      write('manifests/overlay/kustomization.yaml', yamlOf([{ resources: ['apps.yaml'], labels }]));
      return staged('overlay/apps.yaml', manifests);
    }),

    ...casesOf('helm', async ({ sh }, manifests) => {
      write('chart/Chart.yaml', yamlOf([{ apiVersion: 'v2', name: 'apps', version: '1.0.0' }]));
      write('chart/templates/apps.yaml', manifests);
      const spec = { chartContent: await sh('tar -cz chart | base64 -w0'), targetNamespace: 'helm' };
      const metadata = { name: 'apps', namespace: 'kube-system' };
      return staged('chart.yaml', yamlOf([{ apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', metadata, spec }]));
    }),

    ...casesOf('git', async ({ sh }, manifests) => {
      write('repository/apps.yaml', manifests);
      const patch = JSON.stringify({ spec: { manifests: { repositories: [{ git: `file://${resolve('repository')}` }] } } });
      return () => sh(`${git} add .; ${git} commit -qm apps; kubectl patch clustersettings cluster --type merge -p '${patch}'`);
    }),
  ],
};
