/**
 * One round: generates the sites of a seed, serves them with all proxies, and prints what each did as JSON. run.ts starts it in new
 * network, mount and PID namespaces.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { seededRandom } from '../../../src/lib/random.ts';
import { countsPassedOn } from '../../support/rate-tables.ts';
import { until } from '../../support/until.ts';
import { Cluster } from './cluster.ts';
import type { Trial } from './compare.ts';
import { fixedSites, readySites } from './fixed-sites.ts';
import { localCidr, type ProxyName, silentIp } from './layout.ts';
import { nginxSite } from './nginx-sites.ts';
import { Observer } from './observation.ts';
import { Pods } from './pods.ts';
import { startKontiki, startNginx, startTraefik } from './proxies.ts';
import type { RoundOptions } from './run.ts';
import { reloadingSite, sequenceSites } from './sequence-sites.ts';
import { Dice, type Probe, type Site } from './site.ts';
import { traefikSite } from './traefik-sites.ts';

/** On a tmpfs of the mount namespace, so that nothing is left on the host. */
const dir = '/run';
const probesPerSite = 20;
const parallelSites = 4;

function isolate(): void {
  if (process.pid !== 1) throw new Error('a round needs its own namespaces: start it with runRound');

  const script = `
    ip link set lo up
    ip route add local ${localCidr} dev lo
    nft 'table ip oracle { chain input { type filter hook input priority 0; ip daddr ${silentIp} drop; }; }'
    echo 'nameserver 127.0.0.1' > /var/lib/haproxy/resolv.conf
    mount --bind /var/lib/haproxy/resolv.conf /etc/resolv.conf
    mount -t tmpfs tmpfs ${dir}`;
  execFileSync('sh', ['-ec', `mkdir -p /var/lib/haproxy; mount -t tmpfs tmpfs /var/lib/haproxy${script}`], { stdio: 'inherit' });
}

/** Each site has its own sequence of random numbers, so that it can be generated alone. */
function sitesOf({ seed, sites, fixed, only }: RoundOptions): Site[] {
  const generated = Array.from({ length: sites }, (_, index) =>
    (index % 5 < 3 ? nginxSite : traefikSite)(new Dice(seededRandom(seed * 10_000 + index)), `s${index}`, probesPerSite),
  );
  const all = [...generated, ...(fixed === 'none' ? [] : [...fixedSites(fixed === 'long'), ...sequenceSites])];
  return all.filter(({ name }) => only === undefined || name === only);
}

const proxiesOf = ({ controller }: Site): ProxyName[] =>
  controller === 'traefik' ? ['kontiki', 'traefik'] : ['kontiki', 'traefik', 'nginx'];

async function trialOf(observer: Observer, site: Site, probe: Probe): Promise<Trial> {
  const observed = proxiesOf(site).map(async (proxy) => [proxy, await observer.observe(proxy, probe)]);
  return { probe, ...Object.fromEntries(await Promise.all(observed)) };
}

async function trialsOf(observer: Observer, site: Site, probes: readonly Probe[]): Promise<Trial[]> {
  const trials: Trial[] = [];
  for (const probe of probes) trials.push(await trialOf(observer, site, probe));
  return trials;
}

async function served(observer: Observer, site: Site, outcome: string): Promise<void> {
  for (const proxy of proxiesOf(site))
    await until(`${proxy} serves ${site.name}`, async () => (await observer.observe(proxy, site.probes[0]!)).outcome === outcome);
}

const [traefik = '', optionsText = '', resultFile = ''] = process.argv.slice(2);
isolate();

const sites = sitesOf(JSON.parse(optionsText));
const cluster = await Cluster.start(dir);
for (const site of [...sites, ...readySites]) await cluster.add(site);

const pods = new Pods();
await pods.start(await cluster.api.issuer.issue('CN=pods/own'));
const observer = new Observer(pods, await cluster.api.issuer.issue('CN=client'));

// All objects exist before the proxies start, so each provider's first configuration is complete.
startTraefik(traefik, cluster.kubeconfig());
const reloadNginx = startNginx([...sites, ...readySites], dir);
const socket = await startKontiki(cluster.api.api.client(), dir);
for (const site of readySites) await served(observer, site, '200 a');

const results: { site: Site; trials: Trial[] }[] = [];
const {
  quick = [],
  waiting = [],
  sequences = [],
} = Object.groupBy(sites, ({ waits, afterReload }) => (afterReload ? 'sequences' : waits ? 'waiting' : 'quick'));

const workers = Array.from({ length: parallelSites }, async () => {
  for (let site = quick.shift(); site; site = quick.shift())
    results.push({ site, trials: await trialsOf(observer, site, site.probes) });
});
await Promise.all(workers);

const waiters = waiting.map(async (site) => {
  results.push({ site, trials: await Promise.all(site.probes.map((probe) => trialOf(observer, site, probe))) });
});
await Promise.all(waiters);

for (const site of sequences) results.push({ site, trials: await trialsOf(observer, site, site.probes) });
await cluster.add(reloadingSite);
reloadNginx([...sites, ...readySites, reloadingSite]);
await served(observer, reloadingSite, '403');
if (sequences.some(({ name }) => name.startsWith('rates'))) await countsPassedOn(socket, reloadingSite.name);
for (const site of sequences) results.push({ site, trials: await trialsOf(observer, site, site.afterReload!) });

writeFileSync(resultFile, JSON.stringify(results));
process.exit();
