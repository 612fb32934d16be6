import { readFileSync } from 'node:fs';

/** The administrator's credentials for the local cluster in `dir`. */
export function credentialsOf(dir: string): { ca: string; cert: string; key: string } {
  const text = readFileSync(`${dir}/kubeconfig`, 'utf8');
  const field = (name: string) => Buffer.from(new RegExp(`${name}: (\\S+)`).exec(text)?.[1] ?? '', 'base64').toString();
  return { ca: field('certificate-authority-data'), cert: field('client-certificate-data'), key: field('client-key-data') };
}
