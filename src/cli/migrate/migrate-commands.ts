/** `kontiki migrate`: moves the workloads of k3s, or another Kubernetes cluster, to Kontiki (docs/adr/0075-migration.md). */
import type { Command } from 'commander';
import { withAccess } from '../client/api-access.ts';
import { withRecoveryKey } from '../recovery/recovery-key.ts';
import { collected, withOutput } from '../terminal/output.ts';
import type { ExportOptions } from './export.ts';
import type { ImportOptions } from './import.ts';

export function addMigrateCommands(program: Command): void {
  const migrate = program
    .command('migrate')
    .topic('Workloads and storage', 5)
    .description('move workloads and their data from k3s or Kubernetes');

  withOutput(migrate.command('check-ingresses <files...>'))
    .description('show what Kontiki would ignore or close in these Ingresses, without a cluster. Takes files, directories or -')
    .runs('anywhere')
    .examples('kontiki migrate check-ingresses ingresses.yaml')
    .action(async (files: string[], options: { output?: string }) =>
      (await import('./check-ingresses.ts')).checkIngresses(files, options),
    );

  withRecoveryKey(withAccess(migrate.command('export <directory>')))
    .description(
      'save the objects and volumes of another cluster. Without --with-pods, it is only read. The key goes to DIRECTORY.key',
    )
    .option('--with-pods', 'copy any PVC, through a temporary pod that mounts it read-only')
    .option('--pod-image <image>', 'the image of that pod; it needs sh, and GNU tar, find and coreutils', 'debian:stable-slim')
    .option('--pod-user <namespace/pvc=uid[:gid]>', 'read a PVC as this user; repeatable', collected)
    .option('--include <namespace/pvc>', 'also copy this PVC, such as one on NFS; repeatable', collected)
    .option('--skip <namespace/pvc>', 'do not copy this PVC; repeatable', collected)
    .option('--ssh <node=destination>', "read this node's volumes over SSH; repeatable", collected)
    .option('--data-only', 'resume or update the volumes of an existing export; only --with-pods needs the API server')
    .runs('anywhere')
    .examples(
      'kontiki migrate export move --with-pods',
      'kontiki migrate export move --kubeconfig /etc/rancher/k3s/k3s.yaml --ssh agent-1=root@192.0.2.11',
    )
    .action(async (dir: string, options: ExportOptions) => (await import('./export.ts')).exportCluster(dir, options));

  withOutput(withRecoveryKey(withAccess(migrate.command('import <directory>'))))
    .description('create the objects and volumes of an export. Shows a plan first, overwrites nothing, and resumes if repeated')
    .option('--dry-run', 'only show the plan')
    .option('--full', 'list every object in the plan')
    .option('--except <object>', 'leave out an object or a namespace, named as in the plan; repeatable', collected)
    .option('--keep-existing', 'where this cluster has a different object of the same name, keep that')
    .option('--node <old=new>', 'put the volumes of a source node, or one NAMESPACE/PVC, on this node; repeatable', collected)
    .option('--class <old=new>', "serve a source's StorageClass like this one, such as local or mirrored; repeatable", collected)
    .option('--size <namespace/pvc=size>', 'give a PVC and its volume this size; repeatable', collected)
    .option('--keep-add-on <name>', 'import an add-on that a built-in replaces, such as rook or metallb; repeatable', collected)
    .option('--built-in-ingress <class>', "replace this IngressClass's controller with the built-in one; repeatable", collected)
    .option('--new-addresses', 'do not request the load balancer addresses of the source')
    .option('--time-zone <zone>', "the source's time zone, such as Europe/Berlin, for CronJobs that name none")
    .option('--allow-pending', 'import volumes even if their pods cannot run yet')
    .option('--yes', 'do not ask')
    .runs('anywhere')
    .examples('kontiki migrate import move --dry-run', 'kontiki migrate import move --except namespaces/staging')
    .action(async (dir: string, options: ImportOptions) => (await import('./import.ts')).importCluster(dir, options));
}
