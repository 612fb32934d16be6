/**
 * Installs the single binary, the npm package and the repository's HEAD, each on a bare host, and runs a pod there. Argument: a Debian
 * root file system.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as assert from 'uvu/assert';
import { buildVersion } from '../../../scripts/build-version.ts';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { countChecks, lastLine } from '../../support/emulated-checks.ts';
import { NamespaceHosts } from './namespace-host.ts';

const [root = ''] = process.argv.slice(2);
const output = (script: string) => execFileSync('sh', ['-c', script], { encoding: 'utf8' }).trim();

/** The hosts have no network, so npm runs here. */
function installWithNpm(prefix: string, source: string): void {
  execFileSync('npm', ['install', '--global', '--prefix', prefix, '--loglevel=error', source], { stdio: 'inherit' });
  copyFileSync(process.execPath, join(prefix, 'bin/node'));
}

const packages: Record<string, { unpack(prefix: string): void; install: string }> = {
  'the single binary': {
    unpack: (prefix) => copyFileSync('packages/amd64/kontiki', join(prefix, 'download')),
    install: 'sh /usr/local/download install',
  },
  'the npm package': {
    unpack: (prefix) => installWithNpm(prefix, resolve(`packages/amd64/kontiki-${buildVersion()}.tgz`)),
    install: 'kontiki install',
  },
  'a git URL': {
    unpack: (prefix) => installWithNpm(prefix, `git+${pathToFileURL('.')}#${output('git rev-parse HEAD')}`),
    install: 'kontiki install',
  },
};

/** `files` overlays the root file system. */
async function runPod(files: string, install: string, image: string): Promise<void> {
  const hostPool = new NamespaceHosts();
  try {
    const host = await hostPool.add('node-1', `${files}:${root}`);
    host.give(image);
    await host.run(`${install}
      mkdir -p .kube; kontiki kubeconfig --file .kube/config
      kontiki image import image.tar
      kubectl run first --image=test:1 -- sleep 1000000
      kubectl wait --for=condition=Ready pod/first --timeout=120s
      kontiki why pod/first`);
    assert.is(await host.run('kubectl exec first -- hostname'), 'first\n');
  } finally {
    await hostPool.close();
  }
}

await countChecks(30, async (dir, signal, say) => {
  const image = join(dir, 'image.tar');
  writeImageArchive(image, busyboxImage('test:1'));

  for (const [name, { unpack, install }] of Object.entries(packages)) {
    signal.throwIfAborted();
    const files = join(dir, name.replaceAll(' ', '-'));
    const prefix = join(files, 'usr/local');
    mkdirSync(join(prefix, 'bin'), { recursive: true });
    copyFileSync(realpathSync(output('command -v kubectl')), join(prefix, 'bin/kubectl'));
    unpack(prefix);
    await runPod(files, install, image);
    say(`ok   a pod runs from ${name}`);
  }
  say(lastLine);
});
