/** An image from a registry that requires a user name and password: Debian's docker-registry on peer-2. */
import { busyboxImage, writeImageArchive } from '../../../../scripts/image-archive.ts';
import { LabNetwork } from '../../../../src/local-cluster/network.ts';
import { pods } from '../../../../src/machinery/resources/resources.ts';
import { exampleAccount, startRegistry } from '../../../support/registry.ts';
import { type SeedCase, shows } from '../bench.ts';

/** The registry is on loopback in the network namespace of peer-2, which uses plain HTTP for it. */
export const privateHost = '127.0.0.1:5000';

export const privateImages: SeedCase = {
  title: 'imagePullSecrets open a registry that wants a password, and without them the pull is refused',
  of: ['001 Deployment deployment_service'],
  because: 'a name may not hold an underscore, and the secrets belong to the template: both are refused as they stand',
  async run(bench) {
    const { lab } = bench;
    const { netnsFile } = new LabNetwork(lab.state.id).peer(2);
    const registry = await startRegistry(lab, {
      netnsFile,
      host: privateHost,
      dir: `${lab.dir}/private`,
      accounts: exampleAccount.line,
    });
    try {
      const archive = `${lab.dir}/service.tar`;
      writeImageArchive(archive, busyboxImage('service:1'));
      await registry.push(archive, 'team/service:1', 'bdp:bdp');
      const manifest = (name: string, more = '') => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}}
spec:
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec:
      ${more}
      nodeSelector: {kubernetes.io/hostname: peer-2}
      terminationGracePeriodSeconds: 1
      containers: [{name: a, image: "${privateHost}/team/service:1", command: [sleep, "1000"], imagePullPolicy: Always}]
`;
      shows(await bench.refused(manifest('deployment_service')), 'metadata.name: Invalid value: "deployment_service"');
      const misplaced = `${manifest('misplaced')}  imagePullSecrets: [{name: hubsecret-go}]\n`;
      shows(await bench.refused(misplaced), 'unknown field "spec.imagePullSecrets"');
      const auths = { [privateHost]: { username: 'bdp', password: 'bdp', auth: Buffer.from('bdp:bdp').toString('base64') } };
      const data = Buffer.from(JSON.stringify({ auths })).toString('base64');
      const secret = `{apiVersion: v1, kind: Secret, type: kubernetes.io/dockerconfigjson, metadata: {name: hubsecret-go}, data: {.dockerconfigjson: ${data}}}\n`;
      const served = manifest('deployment-service', 'imagePullSecrets: [{name: hubsecret-go}]');
      await bench.apply([secret, manifest('stranger'), served].join('---'));
      await bench.ok('rollout status deployment/deployment-service --timeout=180s');
      const [stranger = ''] = await bench.names(pods, { labelSelector: 'app=stranger' });
      await bench.event(
        stranger.replace('pods/', ''),
        /^Failed: Failed to pull image "127\.0\.0\.1:5000\/team\/service:1": .*access denied/,
      );
      await bench.ok('delete deployment stranger deployment-service');
    } finally {
      await registry.stop();
    }
  },
};
