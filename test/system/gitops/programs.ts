/** The real kustomize, Helm and sops, in the versions that the packages have. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readLock } from '../../../scripts/package/lock-file.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import { createCa, issueCertificate } from '../../../src/records/pki.ts';
import { condaPrograms } from '../../support/conda.ts';

/** Puts them first on PATH, also for the nodes that start afterwards. */
export async function installPrograms(): Promise<void> {
  for (const spec of [...Object.values(readLock().conda).map((one) => `${one.package}=${one.version}`), 'go-sops=3.13.1'])
    process.env.PATH = `${await condaPrograms(spec)}:${process.env.PATH}`;
}

export type Tree = Record<string, string | Buffer>;

export function writeTree(root: string, files: Tree): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), content);
  }
}

/** Returns what sops makes of a file of this name. */
export function encrypted(
  directory: string,
  recipient: string,
  name: string,
  content: string | Buffer,
  ...options: string[]
): string {
  writeTree(directory, { [name]: content });
  return execFileSync('sops', ['encrypt', '--age', recipient, ...options, name], { cwd: directory, encoding: 'utf8' });
}

/** Writes a certificate for 127.0.0.1, and ca.pem. Returns the CA, and the section `tls` for docker-registry. */
export async function registryTls(directory: string): Promise<{ ca: string; tls: object }> {
  const ca = await createCa(linuxHost(), 'ca');
  const request = { commonName: 'registry', organizations: [], usage: 'server' as const, days: 1, names: ['127.0.0.1'] };
  const { cert, key } = await issueCertificate(ca, request, linuxHost());
  writeTree(directory, { 'ca.pem': ca.cert, 'tls.crt': cert, 'tls.key': key });
  return { ca: ca.cert, tls: { certificate: join(directory, 'tls.crt'), key: join(directory, 'tls.key') } };
}

export const configMap = (name: string, value = '1'): string =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\ndata: {value: "${value}"}\n`;

/** The files of a chart with one ConfigMap, which shows all values. */
export const chartFiles = (directory: string): Tree => ({
  [`${directory}/Chart.yaml`]: 'apiVersion: v2\nname: demo\nversion: 1.0.0\n',
  [`${directory}/values.yaml`]: 'a: default\n',
  [`${directory}/templates/map.yaml`]:
    'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Release.Name }}\n  namespace: {{ .Release.Namespace }}\ndata:\n  value: {{ toJson .Values | quote }}\n',
});
