/** Issues kubeconfigs on a control-plane node. Each certificate is in the registry before it is handed out. */
import { X509Certificate } from 'node:crypto';
import type { CertificateRegistry } from '../../../api/access/certificates/registry.ts';
import type { Purpose } from '../../../machinery/access/user-access.ts';
import type { CaRecord } from '../../../records/cluster-records.ts';
import { administrator, type KubeconfigRequest, newKubeconfig, type PkiHost } from '../../../records/pki.ts';

export class KubeconfigIssuer {
  /** It may be renewed or replaced meanwhile. */
  readonly ca: CaRecord;
  readonly #registry: CertificateRegistry;
  readonly #node: string;
  readonly #host: PkiHost;

  constructor(options: { ca: CaRecord; registry: CertificateRegistry; nodeName: string; host: PkiHost }) {
    this.ca = options.ca;
    this.#registry = options.registry;
    this.#node = options.nodeName;
    this.#host = options.host;
  }

  async issue(request: KubeconfigRequest, purpose: Purpose, signal?: AbortSignal, madeBy?: string[]): Promise<string> {
    const ca = { ...this.ca };
    const { cert, kubeconfig } = await newKubeconfig(ca, request, this.#host);
    const issue = { purpose, nodeName: this.#node, caCert: ca.cert, namespace: request.namespace, madeBy };
    await this.#registry.add(cert, issue, signal);
    return kubeconfig;
  }

  /** `purpose`: 'machine' for the file on this node's disk. */
  administrator(server: string, purpose: 'kubeconfig' | 'machine', signal?: AbortSignal, madeBy?: string[]): Promise<string> {
    return this.issue({ ...administrator, server }, purpose, signal, madeBy);
  }

  /** Whether the certificate in a kubeconfig was revoked. False if it cannot be parsed. */
  isRevoked(kubeconfig: string): boolean {
    const [, data = ''] = /client-certificate-data: (\S+)/.exec(kubeconfig) ?? [];
    try {
      const { fingerprint256 } = new X509Certificate(Buffer.from(data, 'base64'));
      return this.#registry.find(fingerprint256.replaceAll(':', '').toLowerCase())?.revokedMs !== undefined;
    } catch {
      // The file was edited by hand.
      return false;
    }
  }
}
