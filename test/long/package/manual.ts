/**
 * Builds a cluster on three bare hosts by running each block of docs/user/install.md verbatim, given the package, kubectl and an
 * image. Then checks shell completion and the single binary. Argument: a Debian root file system.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { buildVersion } from '../../../scripts/build-version.ts';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { countChecks } from '../../support/emulated-checks.ts';
import { type NamespaceHost, NamespaceHosts } from './namespace-host.ts';

const [root = ''] = process.argv.slice(2);
const manual = readFileSync('docs/user/install.md', 'utf8');

/** The first block of commands below a heading. */
function block(heading: string): string {
  const found = new RegExp(`^#+ ${heading}$[^]*?^\`\`\`\n([^]*?)^\`\`\`$`, 'm').exec(manual)?.[1];
  assert.ok(found, `docs/user/install.md has no commands below "${heading}"`);
  return (found as string).replace('VERSION', buildVersion());
}

/** The host state that the package may change while installed. The kernel assigns a new interface its address only after a second. */
const traces = `while ip -6 address show tentative | grep .; do sleep 0.1; done >&2; ip -o address | awk '{print $2, $4}'; ip route show table all; ip neighbour show proxy; nft list tables
  cat /proc/sys/net/ipv4/ip_forward; cut -d ' ' -f 2 /proc/mounts | sort
  find / -xdev -name '*kontiki*' -not -path '/root/*' -not -path '/old/*' -not -path '/var/lib/dpkg/*'
  find /sys/fs/cgroup -maxdepth 2 -name '*kontiki*'`;

/** Records its termination in root's home. */
const reportingPod = (nodeName: string) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'telling' },
  spec: {
    nodeName,
    containers: [
      {
        ...{ name: 'main', image: 'test:1' },
        command: ['sh', '-c', 'trap "echo ended >> /home/told; exit 0" TERM; sleep 1000000 & wait'],
        lifecycle: { preStop: { exec: { command: ['sh', '-c', 'echo warned >> /home/told'] } } },
        volumeMounts: [{ name: 'home', mountPath: '/home' }],
      },
    ],
    volumes: [{ name: 'home', hostPath: { path: '/root' } }],
  },
});

/** Needs three new hosts, since the page gives their IP addresses. */
async function joinOverSsh(kubectl: string): Promise<void> {
  const hostPool = new NamespaceHosts();
  try {
    const first = await hostPool.add('node-1', root);
    first.give('packages/amd64/kontiki');
    first.give(kubectl, 'kubectl');
    const key = await first.run(`install kubectl /usr/local/bin; mkdir -p .ssh
      echo StrictHostKeyChecking accept-new >.ssh/config; ssh-keygen -q -N '' -t ed25519 -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub`);
    for (const name of ['node-2', 'node-3']) {
      const host = await hostPool.add(name, root);
      await host.run(`mkdir -p .ssh; echo '${key.trim()}' >.ssh/authorized_keys`);
    }
    await first.run(block('Install the first node'));
    await first.run(block('Join over SSH'));
    assert.is((await first.run('kubectl get nodes')).match(/^node-\d +Ready /gm)?.length, 3);
  } finally {
    await hostPool.close();
  }
}

await countChecks(30, async (dir, signal, say) => {
  const check = async (name: string, work: () => Promise<unknown>) => {
    signal.throwIfAborted();
    await work();
    say(`ok   ${name}`);
  };
  const hostPool = new NamespaceHosts();
  const image = join(dir, 'image.tar');
  writeImageArchive(image, busyboxImage('test:1'));
  const kubectl = realpathSync(execFileSync('sh', ['-c', 'command -v kubectl'], { encoding: 'utf8' }).trim());
  const newNode = async (name: string): Promise<NamespaceHost> => {
    const node = await hostPool.add(name, root);
    node.give(`packages/kontiki_${buildVersion()}_amd64.deb`);
    node.give(image);
    return node;
  };
  try {
    const first = await newNode('machine-1');
    first.give(kubectl, 'kubectl');
    await first.run('install kubectl /usr/local/bin; ln -s /usr/local/bin/kubectl /usr/bin');
    await check('the first node bootstraps a cluster', async () => {
      const commands = block('Install the first node').replace(/^sh kontiki install.*\n/, block('Use the Debian package'));
      assert.match(await first.run(commands), /^machine-1 +(Not)?Ready /m);
    });
    let untouched = '';
    for (const name of ['machine-2', 'machine-3']) {
      const node = await newNode(name);
      // Like the first pod, this makes /run/netns a mount point. Other programs share it, so it stays until the next boot.
      await node.run('ip netns add other; ip netns delete other');
      untouched = await node.run(traces);
      await check(`${name} joins by a token`, async () => {
        const token = (await first.run('kontiki token create --nodes 1')).trim();
        const [installPackage] = block('Use the Debian package').split('\n');
        const joinCluster = block('Join with a token').replace('kontiki.…', token).replace('sh kontiki', 'kontiki');
        await node.run(`${installPackage}\n${joinCluster}`);
      });
    }
    await check('pods run on all three', async () => {
      for (const node of hostPool.hosts) await node.run('kontiki image import image.tar');
      await first.run('kubectl wait --for=condition=Ready node --all --timeout=120s');
      await first.run(`kubectl create deployment web --image=test:1 --replicas=3 -- sleep 1000000`);
      await first.run('kubectl rollout status deployment web --timeout=120s');
      const nodes = await first.run("kubectl get pods -o jsonpath='{.items[*].spec.nodeName}'");
      assert.equal(nodes.split(' ').sort(), ['machine-1', 'machine-2', 'machine-3']);
    });
    await check("exec, port-forward, the API's proxy, Ingresses and network policies work", async () => {
      await first.run(readFileSync(join(import.meta.dirname, 'uses.sh'), 'utf8'));
    });
    await check('an upgrade restarts the daemon, without /etc/default/kontiki too, and containers run on', async () => {
      const containers = () =>
        first.run("kubectl get pods -l app=web -o jsonpath='{.items[*].status.containerStatuses[*].containerID}'");
      const before = await containers();
      await hostPool.hosts[1]?.run(`rm /etc/default/kontiki
        old=$(systemctl show -P MainPID kontiki)
        apt-get install -y --reinstall ./kontiki_*.deb
        until [ "$(systemctl show -P MainPID kontiki)" != "$old" ] && systemctl is-active kontiki; do sleep 0.2; done
        kontiki member list`);
      assert.is(await containers(), before);
    });
    await check('zsh completes commands, options and files', async () => {
      first.give(join(import.meta.dirname, 'completion.zsh'));
      assert.is(
        await first.run('zsh completion.zsh'),
        'kontiki image\nkontiki image import\nkontiki up --join\nkontiki config check /etc/kontiki/config.yaml\n',
      );
    });
    await check('a node that is switched off ends its pods before its other services, and others run them', async () => {
      const second = hostPool.hosts[1] as NamespaceHost;
      await first.run(`kubectl create -f - <<< '${JSON.stringify(reportingPod('machine-2'))}'
        kubectl wait --for=condition=Ready pod/telling --timeout=120s`);
      await second.run(`systemd-run --unit vpn --remain-after-exit --property 'ExecStop=/bin/sh -c "echo vpn >>/root/told"' true
        systemctl restart kontiki
        until systemctl show -P Before vpn | grep kontiki; do sleep 0.2; done`);
      await second.switchOff();
      assert.is(second.read('root/told'), 'warned\nended\nvpn\n');
      await first.run(`while kubectl get pods -l app=web -o wide | grep machine-2; do sleep 0.5; done
        kubectl rollout status deployment web --timeout=120s`);
    });
    const last = hostPool.hosts[2] as NamespaceHost;
    await check('purged, the package leaves the node as it was', async () => {
      await last.run('apt-get -y purge kontiki; ! command -v kontiki');
      const [before, now] = [untouched, await last.run(traces)].map((text) => text.split('\n')) as [string[], string[]];
      const changes = [
        ...now.filter((line) => !before.includes(line)).map((line) => `new: ${line}`),
        ...before.filter((line) => !now.includes(line)).map((line) => `gone: ${line}`),
      ];
      assert.ok(changes.length === 0, changes.join('; '));
    });
    await check('the one file runs where the package is gone', async () => {
      last.give('packages/amd64/kontiki');
      await last.run('systemd-run --unit alone --property KillMode=process --property Delegate=yes ./kontiki up');
      await last.run(`until ./kontiki image list 2>/dev/null; do
          systemctl --quiet is-active alone || { journalctl --no-pager -u alone -o cat; exit 1; }
          sleep 0.2
        done
        ./kontiki image import image.tar`);
    });
  } finally {
    await hostPool.close();
  }
  await check('the single binary installs, and joins two nodes over SSH', () => joinOverSsh(kubectl));
  say('guest ended with 0');
});
