/**
 * Debian's Prometheus in a pod scrapes a node's kubelet port. The package lacks Kubernetes service discovery, so the targets are
 * taken from the Node.
 */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { busyboxImage, programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { nodes } from '../../../src/machinery/resources/resources.ts';
import { execute, type Lab } from '../../support/lab.ts';

const timeoutMs = 400_000;

/** Unpacked, not installed: the package would start a service on the host. */
function prometheusImage(workDir: string): string {
  execFileSync('apt-get', ['download', '-q', '-o', 'APT::Sandbox::User=root', 'prometheus'], { cwd: workDir, stdio: 'ignore' });
  // Stops decompressing after the binary.
  const unpack = 'dpkg-deb --fsys-tarfile "$0" 2>/dev/null | tar -x --occurrence=1 -C "$1" ./usr/bin/prometheus';
  execFileSync('sh', ['-c', unpack, globSync(join(workDir, '*.deb'))[0]!, workDir]);
  const from = join(workDir, 'usr/bin/prometheus');
  const archive = join(workDir, 'image.tar');
  writeImageArchive(archive, busyboxImage('prometheus:1', { files: { ...programFiles(from), 'bin/prometheus': { from } } }));
  return archive;
}

const manifest = (node: string, target: string) => {
  const dir = '/var/run/secrets/kubernetes.io/serviceaccount';
  const job = (name: string, path: string) => ({
    ...{ job_name: name, metrics_path: path, scheme: 'https', scrape_interval: '1s' },
    tls_config: { ca_file: `${dir}/ca.crt` },
    bearer_token_file: `${dir}/token`,
    static_configs: [{ targets: [target] }],
  });
  const paths = { kubelet: '/metrics', cadvisor: '/metrics/cadvisor', probes: '/metrics/probes', resource: '/metrics/resource' };
  const jobs = [...Object.entries(paths).map(([name, path]) => job(name, path)), job('forbidden', '/pods')];
  const command = ['prometheus', '--config.file=/config/prometheus.json', '--storage.tsdb.path=/tmp/data'];
  const readinessProbe = { tcpSocket: { port: 9090 }, periodSeconds: 1 };
  const volumeMounts = [{ name: 'config', mountPath: '/config' }];
  const metadata = { name: 'prometheus', namespace: 'default' };
  const rbac = 'rbac.authorization.k8s.io';
  const items = [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { 'prometheus.json': JSON.stringify({ scrape_configs: jobs }) } },
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    {
      ...{ apiVersion: `${rbac}/v1`, kind: 'ClusterRole', metadata: { name: 'prometheus' } },
      rules: [{ apiGroups: [''], resources: ['nodes/metrics'], verbs: ['get'] }],
    },
    {
      ...{ apiVersion: `${rbac}/v1`, kind: 'ClusterRoleBinding', metadata: { name: 'prometheus' } },
      roleRef: { apiGroup: rbac, kind: 'ClusterRole', name: 'prometheus' },
      subjects: [{ kind: 'ServiceAccount', ...metadata }],
    },
    {
      ...{ apiVersion: 'v1', kind: 'Pod', metadata },
      spec: {
        nodeName: node,
        serviceAccountName: 'prometheus',
        containers: [{ name: 'server', image: 'prometheus:1', command, readinessProbe, volumeMounts }],
        volumes: [{ name: 'config', configMap: { name: 'prometheus' } }],
      },
    },
  ];
  return JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
};

/** Runs on any cluster: the pod and its targets are on the first node. */
export function addPrometheusTest(test: Test, lab: Lab): void {
  const workDir = mkdtempSync(join(tmpdir(), 'kontiki-prometheus-'));
  test.after(() => rmSync(workDir, { recursive: true }));

  const proxied = '/api/v1/namespaces/default/pods/prometheus:9090/proxy/api/v1';
  const request = async (path: string) => JSON.parse(await lab.ok(['get', '--raw', `${proxied}/${path}`])).data;

  test('a pod with the permission nodes/metrics reads what dashboards show', async () => {
    const { name, configFile } = lab.state.peers[0]!;
    const imported = await execute('./kontiki', ['image', 'import', prometheusImage(workDir), '--config', configFile]);
    assert.is(imported.code, 0, imported.stderr);
    const { status } = await lab.request((client) => client.get(nodes, name));
    const port = status?.daemonEndpoints?.kubeletEndpoint?.Port;
    const address = status?.addresses?.find(({ type }) => type === 'InternalIP')?.address;
    await lab.ok(['apply', '-f', '-'], { input: manifest(name, `${address}:${port}`) });
    await lab.ok(['wait', 'pod/prometheus', '--for=condition=Ready', '--timeout=300s'], { timeoutMs: 310_000 });
    const timeout = AbortSignal.timeout(timeoutMs);
    const queries = [
      'rate(container_cpu_usage_seconds_total{container="server",image!=""}[1m]) > 0',
      'container_memory_working_set_bytes{namespace="default",pod="prometheus",container="server"} > 0',
      'sum by (pod) (rate(container_network_receive_bytes_total{pod="prometheus",image!=""}[1m])) > 0',
      'container_fs_reads_total{container="server",device=~"/dev/.+"} + container_fs_writes_total{container="server"}',
      'machine_memory_bytes * on (job, instance) machine_cpu_cores',
      'kubelet_running_pods{job="kubelet"} > 0',
      'histogram_quantile(0.9, kubelet_pod_start_duration_seconds_bucket) > 0',
      'prober_probe_total{probe_type="Readiness",pod="prometheus",result="successful"} > 0',
      'pod_memory_working_set_bytes{pod="prometheus"} > 0',
    ];
    const responds = async (query: string) => (await request(`query?query=${encodeURIComponent(query)}`)).result.length > 0;
    // One combined query, since each costs a kubectl start.
    const together = queries.map((query) => `count(${query})`).join(' and on () ');
    for (; !(await responds(together)); await delay(systemClock, 500)) {
      if (!timeout.aborted) continue;
      const empty = [];
      for (const query of queries) if (!(await responds(query))) empty.push(query);
      assert.equal(empty, [], JSON.stringify(await request('targets')));
    }
    const { activeTargets } = await request('targets');
    const health = Object.fromEntries(
      activeTargets.map((target: Record<string, string>) => [target.scrapePool, target.lastError]),
    );
    const forbidden = 'server returned HTTP status 403 Forbidden';
    assert.equal(health, { kubelet: '', cadvisor: '', probes: '', resource: '', forbidden });
  });
}
