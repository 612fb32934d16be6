/** An Ingress host under .local, as a desktop in the nodes' network resolves it. */
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import type { Lab } from '../../support/lab.ts';
import { AvahiNode, unpackAvahi } from '../network/avahi-host.ts';
import type { AddTest } from './lanes.ts';

const host = 'photos.local';

/** A Gateway whose only route has a host of its own. */
const films = [
  {
    ...{ apiVersion: 'gateway.networking.k8s.io/v1', kind: 'Gateway', metadata: { name: 'films' } },
    spec: { gatewayClassName: 'kontiki', listeners: [{ name: 'http', port: 8081, protocol: 'HTTP' }] },
  },
  {
    ...{ apiVersion: 'gateway.networking.k8s.io/v1', kind: 'HTTPRoute', metadata: { name: 'films' } },
    spec: {
      parentRefs: [{ name: 'films' }],
      hostnames: ['films.local'],
      rules: [{ backendRefs: [{ name: 'films', port: 80 }] }],
    },
  },
];

export function addLocalNameTests(test: AddTest, lab: Lab): void {
  test('a desktop with avahi resolves hosts and services under .local, also after their node fails, and keeps its own names', async () => {
    const dir = `${lab.dir}/avahi`;
    unpackAvahi(dir);
    const desktop = new AvahiNode({ name: 'desktop', netnsFile: new LabNetwork(lab.state.id).bridgeFile }, dir);
    /** The number of the node to which the name resolves. */
    const nodeAt = (name: string, except?: string) =>
      lab.eventually(`${name} at a node`, async () => {
        const found = /\t10\.77\.0\.(\d)$/m.exec(await desktop.run(`avahi-resolve -4 -n ${name}`))?.[1];
        return found === except ? undefined : found;
      });
    try {
      await desktop.run('avahi-publish -a -R printer.local 10.77.0.254 > /run/printer 2>&1 & sleep 2');
      await lab.ok(['create', 'ingress', 'printer', '--rule=printer.local/*=printer:80']);
      await lab.ok(['create', 'ingress', 'photos', `--rule=${host}/*=photos:80`]);
      await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: films }) });
      await lab.ok(['create', 'service', 'loadbalancer', 'music', '--tcp=8090']);
      await lab.ok(['annotate', 'service', 'music', 'kontiki.io/local-name=music']);
      for (const name of ['films.local', 'music.local']) await nodeAt(name);
      const first = await nodeAt(host);
      const request = `require('node:http').get('http://10.77.0.${first}/', { headers: { host: '${host}' } }, ({ statusCode }) => { console.log(String(statusCode)); process.exit(); })`;
      // The Service does not exist, which only the Ingress server can know.
      await lab.eventually('an answer of the Ingress', async () =>
        (await desktop.run(`${process.execPath} -e "${request}"`)) === '503' ? true : undefined,
      );
      const { controlSocket } = pathsOf(lab.state.peers[0]!.dataDir);
      const why = () => callDaemon(controlSocket, 'POST /why', { of: 'ingress/printer', namespace: 'default' });
      await lab.eventually('word of the name that is taken', async () =>
        (await why()).fixes.includes('choose a name other than printer.local, or rename the other device') ? true : undefined,
      );
      assert.is(await desktop.run('avahi-resolve -4 -n printer.local'), 'printer.local\t10.77.0.254');
      await lab.dev('kill', first);
      const second = await nodeAt(host, first);
      assert.not.equal(second, first);
      await lab.startPeer(first);
      await lab.ok(['delete', 'ingress/photos', 'ingress/printer', 'service/music', 'gateway/films', 'httproute/films'], {
        peer: Number(second),
      });
    } finally {
      await desktop.end();
    }
  });
}
