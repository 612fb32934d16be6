/** Compose's label and annotation give a namespace's editor nothing that the pod spec does not show. */

import * as assert from 'uvu/assert';
import { test } from '../../../../support/uvu.ts';
import { twoTeams } from '../teams.ts';

const pods = '/api/v1/namespaces/guest/pods';
const deployments = '/apis/apps/v1/namespaces/guest/deployments';
const labels = { 'kontiki.io/compose-service': 'app' };

function template(options: object, securityContext = {}, container = {}) {
  const volumeMounts = [{ name: 'host', mountPath: '/data' }];
  return {
    metadata: { generateName: 'app-', labels, annotations: { 'kontiki.io/compose-options': JSON.stringify({ app: options }) } },
    spec: {
      securityContext,
      containers: [{ name: 'app', image: 'app', volumeMounts, ...container }],
      volumes: [{ name: 'host', hostPath: { path: '/dev' } }],
    },
  };
}

const deployment = (name: string, pod: object) => ({
  metadata: { name },
  spec: { selector: { matchLabels: labels }, template: pod },
});
const sysctl = (name: string) => template({}, { sysctls: [{ name, value: '1' }] });
const devices = (source: string) => ({ devices: [{ source, target: source, permissions: 'rw' }] });
const hostFiles = [{ volume: 'host', from: 'secret', uid: 0, gid: 0, mode: 0o644 }];

const beyondSpec = {
  sysctl: sysctl('kernel.msgmax'),
  device: template(devices('/dev/ttyUSB0')),
  file: template({ hostFiles }, { runAsNonRoot: true }),
  directory: template({ populated: ['/data'] }, {}, { securityContext: { runAsUser: 1000 } }),
  group: template({ groups: ['0'] }, { supplementalGroupsPolicy: 'Strict' }),
};
const withinSpec = {
  privileged: template(devices('/dev/ttyUSB0'), {}, { securityContext: { privileged: true } }),
  root: template({ hostFiles }),
  names: template({ user: 'www', groups: ['audio'] }),
};

test('an editor is refused what exceeds the spec, in pods and in templates; an administrator is not', async () => {
  await using teams = await twoTeams();

  for (const [name, pod] of Object.entries(beyondSpec)) {
    const cronJob = {
      metadata: { name },
      spec: {
        schedule: '@daily',
        jobTemplate: { spec: { template: { ...pod, spec: { ...pod.spec, restartPolicy: 'Never' } } } },
      },
    };
    assert.is((await teams.guest('POST', pods, pod)).code, 403, name);
    assert.is((await teams.guest('POST', deployments, deployment(name, pod))).code, 403, name);
    assert.is((await teams.guest('POST', '/apis/batch/v1/namespaces/guest/cronjobs', cronJob)).code, 403, name);
    await teams.create(pods, pod);
  }

  for (const pod of [...Object.values(withinSpec), sysctl('net/ipv4/tcp_syncookies')]) {
    const response = await teams.guest('POST', pods, pod);
    assert.is(response.code, 201, response.text);
  }
});

test('the label and the annotation cannot be added later, also not by the status or a Binding', async () => {
  await using teams = await twoTeams();
  await teams.grant({ apiGroups: [''], resources: ['pods/status', 'pods/binding'], verbs: ['*'] });
  await teams.create(pods, { ...beyondSpec.sysctl, metadata: { name: 'plain' } });

  for (const metadata of [{ labels }, { annotations: beyondSpec.device.metadata.annotations }]) {
    const binding = { metadata: { name: 'plain', ...metadata }, target: { name: 'node' } };
    assert.is((await teams.guest('PATCH', `${pods}/plain`, { metadata })).code, 403);
    assert.is((await teams.guest('PATCH', `${pods}/plain/status`, { metadata })).code, 403);
    assert.is((await teams.guest('POST', `${pods}/plain/binding`, binding)).code, 403);
  }
  assert.is((await teams.guest('PATCH', `${pods}/plain/status`, { metadata: { labels: { other: 'x' } } })).code, 200);
});

test('an editor can update an existing project, but not widen it', async () => {
  await using teams = await twoTeams();
  await teams.create(deployments, deployment('app', beyondSpec.device));
  const update = async (pod: object) => (await teams.guest('PATCH', `${deployments}/app`, { spec: { template: pod } })).code;

  assert.is(await update(template(devices('/dev/ttyUSB0'), {}, { image: 'app:2' })), 200);
  assert.is(await update(template(devices('/dev/sda'))), 403);
});

test('a role grants one permission', async () => {
  await using teams = await twoTeams();
  await teams.grant({ apiGroups: ['kontiki.io'], resources: ['composepermissions'], resourceNames: ['sysctls'], verbs: ['use'] });

  assert.is((await teams.guest('POST', pods, beyondSpec.sysctl)).code, 201);
  assert.is((await teams.guest('POST', pods, beyondSpec.device)).code, 403);
});

test('the cluster setting turns permissions off for everybody, and leaves existing pods writable', async () => {
  await using teams = await twoTeams();
  await teams.create(pods, { ...beyondSpec.device, metadata: { ...beyondSpec.device.metadata, name: 'earlier' } });
  await teams.configure({ composePermissions: ['sysctls'] });

  for (const [name, pod] of Object.entries({ ...beyondSpec, ...withinSpec })) {
    assert.is((await teams.admin('POST', pods, pod)).code, name === 'sysctl' ? 201 : 403, name);
  }
  assert.is((await teams.admin('PATCH', `${pods}/earlier/status`, { status: { phase: 'Running' } })).code, 200);
});

test.run();
