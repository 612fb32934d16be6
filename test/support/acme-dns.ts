/**
 * A real CA and DNS provider for DNS-01, in a network namespace of the test: pebble, and BIND with a public and an internal view
 * of example.test. In the public view, `_acme-challenge.alias.example.test` is a CNAME into another zone, and
 * `web.example.test` is a SoloNode, for HTTP-01.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { busyboxImage, type ImageArchive, programFiles } from '../../scripts/image-archive.ts';
import { execute } from './lab.ts';
import { untilWith } from './until.ts';

const image = 'lego:test';

/** Debian's lego, with BusyBox as in the official image. */
export const legoImage = (): ImageArchive =>
  busyboxImage(image, { env: ['PATH=/bin:/usr/bin'], files: programFiles('/usr/bin/lego') });

export interface AcmeDnsOptions {
  /** The argument of nsenter for the namespace, which must have both addresses. */
  network: string;
  /** Of the CA and the public view. Pods and daemons must reach it. */
  publicIp: string;
  /** Of the internal view. Nodes must use it as their resolver: `resolvConf`. */
  internalIp: string;
}

export class AcmeDns {
  readonly #dir = mkdtempSync(join(tmpdir(), 'ktk-acme-'));
  /** The certificate of the CA's API. Daemons need it as SSL_CERT_FILE. */
  readonly trustFile = join(this.#dir, 'api.crt');
  readonly resolvConf = join(this.#dir, 'resolv.conf');
  readonly tsigSecret = randomBytes(32).toString('base64');
  readonly #servers: ChildProcess[] = [];
  #options!: AcmeDnsOptions;

  async start(options: AcmeDnsOptions): Promise<void> {
    this.#options = options;
    this.#startBind();
    this.#startPebble();

    const until = untilWith({ timeoutMs: 60_000, intervalMs: 100, ignoresErrors: true, details: () => this.log() });
    await until('pebble answers', () => this.root());
    await until('BIND has loaded its zones', () => / running$/m.test(this.log()));
  }

  /** The `stringData` of the Secret in kube-system. */
  credentials(): Record<string, string> {
    return {
      RFC2136_NAMESERVER: `${this.#options.publicIp}:53`,
      RFC2136_TSIG_ALGORITHM: 'hmac-sha256.',
      RFC2136_TSIG_KEY: 'updater',
      RFC2136_TSIG_SECRET: this.tsigSecret,
      RFC2136_POLLING_INTERVAL: '1',
      RFC2136_SEQUENCE_INTERVAL: '1',
      LEGO_CA_CERTIFICATES: '/credentials/ca.crt',
      'ca.crt': readFileSync(this.trustFile, 'utf8'),
    };
  }

  /** For an IngressClass or GatewayClass. */
  annotations(secret: string, grants: string): Record<string, string> {
    return {
      'kontiki.io/acme-directory': `https://${this.#options.publicIp}:14000/dir`,
      'kontiki.io/acme-dns-provider': 'rfc2136',
      'kontiki.io/acme-dns-credentials': secret,
      'kontiki.io/acme-dns-names': grants,
      'kontiki.io/acme-dns-resolvers': `${this.#options.publicIp}:53`,
      'kontiki.io/acme-dns-image': image,
    };
  }

  /** The root of the issued certificates, in PEM. */
  async root(): Promise<string> {
    const { network, publicIp } = this.#options;
    const curl = ['curl', '-fsS', '--noproxy', '*', '--cacert', this.trustFile, `https://${publicIp}:15000/roots/0`];
    const { code, stdout, stderr } = await execute('nsenter', [network, ...curl]);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  }

  issuedCount(): number {
    return this.log().match(/Issued certificate serial/g)?.length ?? 0;
  }

  log(): string {
    return readFileSync(join(this.#dir, 'log'), 'utf8');
  }

  async close(): Promise<void> {
    for (const server of this.#servers) if (server.kill('SIGKILL')) await once(server, 'exit');
    rmSync(this.#dir, { recursive: true });
  }

  #startBind(): void {
    const { publicIp, internalIp } = this.#options;
    const zone = (view: string, name: string, records: string, updates = '') => {
      const server = `${view}.provider.test.`;
      const file = this.#write(`${view}-${name}`, `$TTL 1\n@ SOA ${server} admin 1 60 60 60 1\n@ NS ${server}\n${records}\n`);
      return `zone "${name}" { type primary; file "${file}"; ${updates} };`;
    };
    const servers = `public A ${publicIp}\ninternal A ${internalIp}`;
    const updates = 'allow-update { key updater; };';

    const config = `
      options {
        directory "${this.#dir}"; pid-file none; session-keyfile none;
        listen-on { ${publicIp}; ${internalIp}; }; listen-on-v6 { none; };
        recursion no; notify no; dnssec-validation no;
      };
      controls {};
      key updater { algorithm hmac-sha256; secret "${this.tsigSecret}"; };
      view internal {
        match-destinations { ${internalIp}; };
        ${zone('internal', 'example.test', `* A ${internalIp}`)}
        ${zone('internal', 'provider.test', servers)}
      };
      view public {
        # Only a resolver follows a CNAME into another zone. With its own root zone, it asks no other server.
        recursion yes; allow-recursion { any; };
        ${zone('public', '.', `public.provider.test. A ${publicIp}`)}
        ${zone('public', 'example.test', '_acme-challenge.alias CNAME alias.provider.test.\n*.failing CNAME home.provider.test.\nweb A 10.99.0.1', updates)}
        ${zone('public', 'provider.test', servers, updates)}
      };`;
    writeFileSync(this.resolvConf, `nameserver ${internalIp}\n`);
    this.#spawn(['/usr/sbin/named', '-g', '-n', '1', '-c', this.#write('named.conf', config)]);
  }

  #startPebble(): void {
    const { publicIp } = this.#options;
    const privateKey = join(this.#dir, 'api.key');
    const request = `req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=pebble -addext subjectAltName=IP:${publicIp}`;
    execFileSync('openssl', [...request.split(' '), '-keyout', privateKey, '-out', this.trustFile], { stdio: 'pipe' });

    const pebble = {
      listenAddress: `${publicIp}:14000`,
      managementListenAddress: `${publicIp}:15000`,
      httpPort: 80,
      certificate: this.trustFile,
      privateKey,
    };
    const config = this.#write('pebble.json', JSON.stringify({ pebble }));
    // This chain is longer than one termination message.
    const env = { PEBBLE_CHAIN_LENGTH: '4', PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0', PEBBLE_AUTHZREUSE: '0' };
    this.#spawn(['pebble', '-strict', '-config', config, '-dnsserver', `${publicIp}:53`], env);
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.#dir, name), text);
    return join(this.#dir, name);
  }

  #spawn(command: string[], env: Record<string, string> = {}): void {
    const log = openSync(join(this.#dir, 'log'), 'a');
    this.#servers.push(
      spawn('nsenter', [this.#options.network, ...command], {
        stdio: ['ignore', log, log],
        env: { PATH: process.env.PATH, ...env },
      }),
    );
  }
}
