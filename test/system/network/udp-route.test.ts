/** External datagrams to a Gateway's ports, with real packets, named after the Gateway API conformance tests. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { text as readAll } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { datagramFrontends } from '../../../src/network/ingress/datagrams.ts';
import { gatewayRouting } from '../../../src/routing/gateway/routing.ts';
import { test } from '../../support/uvu.ts';
import { gateway, route, view } from '../../unit/routing/gateway/gateway-view.ts';
import { TestNodes } from './test-hosts.ts';

const podProgram = `
const [name] = process.argv.slice(1);
const socket = require('node:dgram').createSocket('udp4');
socket.on('message', (_, { port, address }) => socket.send(name, port, address));
socket.bind(8080, () => console.log('up'));`;

/** Sends from a new port each time, and prints the number of responses per pod. Exits if a response is missing. */
const clientProgram = `
const [address, port, count] = process.argv.slice(1);
const ask = () => new Promise((resolve) => {
  const socket = require('node:dgram').createSocket('udp4');
  socket.on('message', (name) => { socket.close(); resolve(String(name)); }).send('?', Number(port), address);
});
(async () => {
  const found = {};
  for (let turn = 0; turn < Number(count); turn++) { const name = await ask(); found[name] = (found[name] ?? 0) + 1; }
  console.log(JSON.stringify(found));
})();`;

test('datagrams reach the pods of a UDPRoute, each its part', async () => {
  const nodes = new TestNodes();
  const servers: ChildProcess[] = [];
  try {
    const [node, outside] = await nodes.make(2);
    const { network, podCidr, nodeIp } = node!;
    await network.start(podCidr, nodeIp);
    const pods = new Map<string, string>();
    for (const name of ['a', 'b', 'c']) {
      const netnsFile = nodes.pod(name);
      pods.set(name, (await network.attach(`pod-${name}`, netnsFile)).ip);
      const server = spawn('nsenter', [`--net=${netnsFile}`, process.execPath, '-e', podProgram, name]);
      servers.push(server);
      await once(server.stdout, 'data');
    }
    const listeners = [5_301, 5_302].map((port) => ({ name: `at-${port}`, port, protocol: 'UDP' }));
    const backends = (...names: [string, number][]) => [
      { backendRefs: names.map(([name, weight]) => ({ name, port: 80, weight })) },
    ];
    const routes = [
      route('one', { name: 'g', sectionName: 'at-5301', port: 5_301 }, backends(['a', 1])),
      route('shared', { name: 'g', port: 5_302 }, backends(['b', 9], ['c', 1], ['missing', 1])),
      route('late', 'g', backends(['c', 1])),
    ];
    const { routing } = gatewayRouting(view([gateway('g', listeners)], { UDPRoute: routes }));
    const frontends = datagramFrontends(routing.datagrams, ({ service }) => [{ ip: pods.get(service)!, port: 8_080 }]);
    await network.setServices(frontends, []);
    const request = async (port: number, count: number) => {
      const args = [`--net=${outside!.netnsFile}`, 'timeout', '300', process.execPath, '-e', clientProgram];
      const client = spawn('nsenter', [...args, nodeIp, String(port), String(count)], { stdio: ['ignore', 'pipe', 'inherit'] });
      return JSON.parse(await readAll(client.stdout)) as Record<string, number>;
    };
    assert.equal(await request(5_301, 5), { a: 5 }, 'UDPRouteParentRefPortAndSectionName, UDPRouteMultipleRoutesAttachment');
    const { b = 0, c = 0 } = await request(5_302, 200);
    assert.is(b + c, 200);
    // One in ten; beyond these bounds less than once in a million runs.
    assert.ok(c > 2 && c < 50, `UDPRouteWeightedRouting: ${c} of 200`);
  } finally {
    for (const server of servers) server.kill();
    await Promise.all(servers.map((server) => server.exitCode ?? server.signalCode ?? once(server, 'exit')));
    await nodes.remove();
  }
});

test.run();
