/**
 * The tutorials' images, built from Debian's programs under the same names, and a registry that stands in for the public ones.
 * Each image does only what its tutorial shows: tomcat responds on 8080, geektime/sample holds a file to copy.
 */
import { busyboxImage, type ImageArchive, nginxImage, programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { bridgeAddress, LabNetwork } from '../../../src/local-cluster/network.ts';
import type { Lab } from '../../support/lab.ts';
import { type LabRegistry, startRegistry } from '../../support/registry.ts';
import { privateHost } from './cases/private-images.ts';

const links = (...names: string[]) => Object.fromEntries(names.map((name) => [`bin/${name}`, 'busybox']));
const more = links('chown', 'cp', 'sysctl', 'base64', 'uname', 'sort', 'netstat');

function seedImages(): ImageArchive[] {
  const busybox = busyboxImage('busybox:latest', { aliases: ['k8s.gcr.io/busybox:latest', 'debian:latest'] });
  const nginx = nginxImage('nginx:latest', 'welcome');
  const config = (nginx.files['etc/nginx/nginx.conf'] as { text: string }).text.replace('/dev/stderr', '/dev/stderr notice');
  return [
    { ...busybox, links: { ...busybox.links, ...more } },
    {
      ...nginx,
      aliases: ['nginx:1.7.9', 'nginx:1.9.1'],
      links: { ...nginx.links, ...more },
      files: { ...nginx.files, ...programFiles('/bin/bash'), 'etc/nginx/nginx.conf': { text: config } },
    },
    busyboxImage('tomcat:latest', {
      files: { 'www/index.html': { text: 'Apache Tomcat' } },
      cmd: ['httpd', '-f', '-p', '8080', '-h', '/www'],
    }),
    busyboxImage('geektime/sample:v2', {
      files: { 'sample.war': { text: 'war' } },
      links: { ...busybox.links, 'bin/cp': 'busybox' },
    }),
  ];
}

/** The image for the four combinations of command and args. No registry has it. */
const entry = busyboxImage('seeds/entry:1', { entrypoint: ['echo', 'entrypoint'], cmd: ['cmd'] });

const host = `${bridgeAddress}:5000`;
const mirrors = [`http://${host}`];

/** With this configuration a node resolves `busybox` to Docker Hub as usual, and pulls it from a mirror. */
export const registryConfig = {
  agent: { registryMirrors: { 'docker.io': mirrors, 'k8s.gcr.io': mirrors }, insecureRegistries: [privateHost] },
};

/** Serves the images for a cluster with that configuration. */
export async function offerImages(lab: Lab): Promise<LabRegistry> {
  const { bridgeFile } = new LabNetwork(lab.state.id);
  const registry = await startRegistry(lab, { netnsFile: bridgeFile, host, dir: `${lab.dir}/registry` });
  for (const [index, image] of seedImages().entries()) {
    const file = `${lab.dir}/image-${index}.tar`;
    writeImageArchive(file, image);
    for (const name of [image.reference, ...(image.aliases ?? [])]) await registry.push(file, repositoryOf(name));
  }
  const file = `${lab.dir}/entry.tar`;
  writeImageArchive(file, entry);
  await lab.dev('image', 'import', file);
  return registry;
}

/** Docker Hub keeps names without a namespace under `library`. */
function repositoryOf(name: string): string {
  if (name.startsWith('k8s.gcr.io/')) return name.slice('k8s.gcr.io/'.length);
  return name.includes('/') ? name : `library/${name}`;
}
