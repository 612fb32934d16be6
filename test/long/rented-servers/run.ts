/** The first process of the test's namespaces: a user at a workstation follows docs/user/rented-servers.md. */
import * as assert from 'uvu/assert';
import { findingCodec } from '../../../src/doctor/codecs.ts';
import type { Finding } from '../../../src/doctor/finding.ts';
import { probeTcpPort } from '../../../src/lib/net/tcp-port-probe.ts';
import type { WhyResponse } from '../../../src/why/index.ts';
import { eventually, outputOf, say, shell, tryShell } from '../ordinary/commands.ts';
import { exitAfter } from '../ordinary/isolation.ts';
import { dnsRecords } from '../ordinary/lan.ts';
import type { Server } from '../ordinary/server.ts';
import { stepsFor } from './page.ts';
import { balance, balancerIp, floatingIp, greeting, type Network, names, rent, serverIps } from './provider.ts';

const nodePorts = [7420, 10250, 10260];
const clientPorts = [22, 80, 6443];

const network = process.argv[2] as Network;
const servers: Server[] = [];

/** At a terminal, so that `ssh -t` gets one. */
async function type(script: string): Promise<string> {
  say(`$ ${script}`);
  const outcome = await tryShell(`script -qec 'bash -ec "$TYPED"' /dev/null </dev/null`, { TYPED: script });
  const output = outputOf(script, outcome);
  console.log(output);
  return output;
}

async function follow(): Promise<void> {
  const [firewall, install, nameApi, serveSite, addFloatingIp, afterPlug, ...more] = stepsFor(network) as string[];
  assert.equal(more, [], 'the page has further steps');
  await rent(network, servers);

  await type(firewall!);
  const progress = (await type(install!)).match(/^root@\S+: /gm) ?? [];
  assert.ok(progress.length >= 6, 'member add reports the steps of each host');
  await checkAdvice();
  await type(nameApi!);
  assert.match(await shell('kubectl config view -o jsonpath={..server}'), `https://${names.api}:6443`);
  assert.match(await type(serveSite!), greeting);
  assert.equal(await checklist(), { firewall: 'good', api: 'good', ingress: 'good' });

  await checkPorts();
  await checkLaterChanges();
  await checkLoadBalancer();

  await type(addFloatingIp!);
  assert.is(await shell(`curl -sS --resolve ${names.site}:80:${floatingIp} http://${names.site}`), greeting);
  assert.is((await whySite()).state, 'served');
  await pullPlug(afterPlug!);
}

/** Its exit code also depends on the host, and on a node that is down. */
async function findings(run: (script: string) => Promise<string> = shell): Promise<Finding[]> {
  return findingCodec.decode(JSON.parse(await run('kontiki doctor -o json || true')));
}

async function checklist(): Promise<Record<string, string | undefined>> {
  const all = await findings();
  const stateOf = (id: string) => all.find(({ about }) => about === `checklist ${id}`)?.state;
  return { firewall: stateOf('firewall'), api: stateOf('api-address'), ingress: stateOf('ingress-address') };
}

const whySite = async (): Promise<WhyResponse> => JSON.parse((await tryShell('kontiki why ingress/web -o json')).stdout);

/** A node's doctor neither advises a virtual IP nor warns of the ports that the page has closed. */
async function checkAdvice(): Promise<void> {
  const all = await findings((script) => servers[1]!.run(script));
  assert.equal(
    all.flatMap(({ about, fix }) => (about.endsWith('-address') ? fix : [])),
    ['kontiki setup addresses --api DNS-NAME', 'kontiki setup addresses --ingress DNS-NAME'],
  );
  assert.equal(
    all.filter(({ about, state }) => about === 'firewall' && state !== 'good' && state !== 'hint'),
    [],
  );
}

async function checkPorts(): Promise<void> {
  for (const [index, ip] of serverIps.entries()) {
    const listening = await servers[index]!.run('ss -Hltn');
    for (const port of [7420, 10250]) assert.match(listening, `:${port} `);
    for (const port of nodePorts) assert.is(await probeTcpPort(ip, port), undefined, `${ip}:${port} is not filtered`);
    for (const port of clientPorts)
      await eventually(`${ip}:${port} is open`, async () => (await probeTcpPort(ip, port)) === 'open');
  }
  say(`the workstation reaches ports ${clientPorts}, and not ${nodePorts}`);
}

async function checkLaterChanges(): Promise<void> {
  dnsRecords.set(names.api, serverIps.slice(0, 1)).set(names.site, [...serverIps.slice(1), '203.0.113.9']);
  assert.equal(await checklist(), { firewall: 'good', api: 'hint', ingress: 'hint' });
  say('the checklist notices a name of one node, and a wrong record');
}

async function checkLoadBalancer(): Promise<void> {
  balance(80);
  dnsRecords.set(names.site, [balancerIp]);
  assert.is.not((await tryShell(`kontiki setup addresses --ingress ${names.site}`)).code, 0);
  await type(`kontiki setup addresses --ingress ${names.site} --load-balancer`);

  balance(6443);
  await type(`kontiki setup addresses --api ${balancerIp}
    kontiki access add bob --role view -o bob.kubeconfig; kubectl --kubeconfig bob.kubeconfig get pods`);
  assert.is(await shell('kubectl --kubeconfig bob.kubeconfig config view -o jsonpath={..server}'), `https://${balancerIp}:6443`);
  assert.equal(await checklist(), { firewall: 'good', api: 'good', ingress: 'good' });

  for (const name of Object.values(names)) dnsRecords.set(name, serverIps);
  await type(`kontiki setup addresses --api ${names.api} --ingress ${names.site}`);
}

/** The server with the floating IP, which DNS lists first. */
async function pullPlug(step: string): Promise<void> {
  const [first] = servers;
  await first!.unplug();
  say(`${first!.name} is off`);
  const kubectl = `kubectl --server https://${serverIps[1]}:6443 --tls-server-name ${names.api}`;
  await eventually('it is not Ready', () =>
    shell(`${kubectl} wait --for=condition=Ready=Unknown node/${first!.name} --timeout=10s`),
  );
  await eventually('the site has failed over', () =>
    shell(`${kubectl} wait --for=condition=Available deployment/web --timeout=10s`),
  );
  assert.match(await type(step), greeting);

  const { state, causes = [] } = await whySite();
  say(`why: ${state}: ${causes.map(({ why }) => why).join('; ')}`);
  assert.is.not(state, 'served');
  assert.ok(causes.some(({ code, why }) => code === 'address-unreachable' && why.includes(floatingIp)));
  assert.equal(await checklist(), { firewall: 'unknown', api: 'unknown', ingress: 'unknown' });

  await type(
    `TIMEFORMAT='%R s'; time kubectl get --raw /readyz; time curl -sS --connect-timeout 10 ${names.site}; time kontiki member list`,
  );
}

say(`== ${network} network`);
await exitAfter(servers, follow);
