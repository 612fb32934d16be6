/** One node with the images of the mistakes, and users with fewer and fewer permissions in their namespace. */

import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { busyboxImage, type ImageArchive, programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { labAccess } from '../../../src/local-cluster/api.ts';
import { whyCodec } from '../../../src/machinery/codecs.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import type { WhyResponse } from '../../../src/why/index.ts';
import { create } from '../../support/api-objects.ts';
import { Lab } from '../../support/lab.ts';
import { isLongForm } from '../../support/long-form.ts';
import { clientImage, correctedImage, image, namespace, object } from './objects.ts';

/** `lister` may read workloads and Services, but neither logs nor endpoints. */
export type User = 'administrator' | 'edit' | 'view' | 'lister';

const rbac = 'rbac.authorization.k8s.io';
/** The e_machine of IA-64, for which no host has an emulator. */
const foreignMachine = 50;

export class MistakeCluster extends Lab {
  #access: ReturnType<typeof labAccess> | undefined;

  async prepare(): Promise<void> {
    await this.up(1);
    // Any resource may be encrypted, so `why` and its decisions must not read the store directly.
    const spec = { encryption: { resources: ['secrets', 'namespaces'] } };
    await this.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec })]);
    await this.#importImages();
    await this.request((client) => client.create(r.namespaces, { metadata: { name: namespace } }));
    await this.eventually('the ServiceAccount', () =>
      this.request((client) => client.get(r.serviceAccounts, 'default', { namespace })),
    );

    const binding = (name: User, kind: string) =>
      object(`${rbac}/v1`, 'RoleBinding', name, { roleRef: { apiGroup: rbac, kind, name }, subjects: [{ kind: 'User', name }] });
    const rules = [
      {
        apiGroups: ['*'],
        resources: ['pods', 'services', 'deployments', 'daemonsets', 'jobs', 'ingresses'],
        verbs: ['get', 'list'],
      },
    ];
    const role = object(`${rbac}/v1`, 'Role', 'lister', { rules });
    await create(this, role, binding('lister', 'Role'), binding('edit', 'ClusterRole'), binding('view', 'ClusterRole'));
  }

  async why<T extends WhyResponse = WhyResponse>(of: string, user: User, inNamespace = namespace): Promise<T> {
    this.#access ??= labAccess(this.state);
    const { url, ...tls } = this.#access;
    const headers = user === 'administrator' ? {} : { 'impersonate-user': user };
    const path = `${url}/kontiki/why?of=${of}&namespace=${inNamespace}&failures=false`;

    const body = await new Promise((resolve, reject) =>
      get(path, { ...tls, headers }, (reply) => resolve(json(reply))).on('error', reject),
    );
    const result = whyCodec.decode<T>(body);
    if (!result.text) throw new Error(JSON.stringify(body));
    return result;
  }

  async #importImages(): Promise<void> {
    const executable = (name: string, content: string | Buffer) => {
      writeFileSync(join(this.dir, name), content);
      return { [`app/${name}`]: { from: join(this.dir, name) } };
    };
    const foreign = readFileSync('/bin/true');
    foreign.writeUInt16LE(foreignMachine, 18);

    const files = {
      'app/index.html': { text: 'hello' },
      'app/plain.sh': { text: '#!/bin/sh\nsleep 9999\n' },
      'app/dynamic': { from: '/bin/true' },
      ...executable('crlf.sh', '#!/bin/sh\r\nsleep 9999\r\n'),
      ...executable('bash.sh', '#!/bin/bash\nsleep 9999\n'),
      ...executable('bare.sh', 'sleep 9999\n'),
      ...executable('foreign', foreign),
    };
    await this.importImage(image, files);
    await this.importImage(clientImage, programFiles('/usr/bin/openssl'));
    if (!isLongForm) return;

    const script = executable('script', '#!/bin/sh\nsleep 9999\n')['app/script']!;
    await this.importImage(correctedImage, {
      ...files,
      ...programFiles('/bin/bash'),
      ...Object.fromEntries(['plain', 'crlf', 'bare'].map((name) => [`app/${name}.sh`, script])),
      'app/foreign': { from: '/bin/true' },
    });
  }

  async importImage(reference: string, files: ImageArchive['files']): Promise<void> {
    const archive = join(this.dir, 'image.tar');
    writeImageArchive(archive, busyboxImage(reference, { files }));
    await this.dev('image', 'import', archive);
  }
}
