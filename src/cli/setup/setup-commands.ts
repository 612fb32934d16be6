/** `kontiki setup`: one command for each item of the production checklist that is a setting. */
import { Argument, type Command } from 'commander';
import { type ChecklistId, checklistIds, dismissalPatch } from '../../machinery/diagnosis/checklist.ts';
import { type ReceiverType, receiverTypes } from '../../machinery/settings/alert-receivers.ts';
import { selectsIdentity, sourceHere, sourceOfUser, withAccess, withApi } from '../client/api-access.ts';
import { say } from '../terminal/output.ts';
import type { AddressOptions } from './address-plan.ts';
import { setUpAddresses } from './addresses.ts';
import { setUpHeartbeat, setUpReceiver } from './alerts.ts';
import { withAnswers } from './answers.ts';
import type { BackupOptions } from './backups.ts';
import { apply, readSettings, type SetupOptions, settingsChange, show } from './changes.ts';

const secretsHelp = 'without a terminal, it reads lines from standard input';

export function addSetupCommands(program: Command): void {
  const setup = program
    .command('setup')
    .topic('Cluster management', 2)
    .description('close items of the production checklist, which kontiki doctor shows');
  const command = (usage: string, description: string) =>
    setup.command(usage).description(description).option('--dry-run', 'only print the changes as YAML, without secrets');

  const addresses =
    'give the API and the Ingresses virtual IPs, DNS names for all nodes, or load balancers. If one does not work, nothing changes';
  withAccess(command('addresses', addresses))
    .option('--api <address>', "for the API; a virtual IP is in the nodes' subnet, outside the pool")
    .option('--ingress <address>', "for Ingresses; a virtual IP of the pool replaces the nodes' addresses")
    .option('--load-balancer', '--ingress is a load balancer')
    .option('--pool <range>', "add unused addresses to the pool; LoadBalancer Services then leave the nodes' addresses")
    .runs('anywhere')
    .examples(
      'kontiki setup addresses --api 10.0.0.100 --ingress 10.0.0.200 --pool 10.0.0.200-10.0.0.210',
      'kontiki setup addresses --api api.example.com',
    )
    .action((options: AddressOptions) => withApi(options, (api) => setUpAddresses(api, options)));

  const backups = `schedule backups of the cluster state and of all volumes, and make the first. TARGET is a directory or s3://BUCKET/PREFIX; the default is the current one. For a bucket, it asks for the access key ID and the secret key; ${secretsHelp}`;
  withAccess(command('backups [target]', backups))
    .option('--endpoint <url>', 'URL of the S3 server; default: the current one, AWS_ENDPOINT_URL, or Amazon S3')
    .option('--region <name>', 'region of the bucket')
    .runs('anywhere')
    .examples(
      'kontiki setup backups /mnt/nas/kontiki',
      'kontiki setup backups s3://backups/kontiki --endpoint https://s3.example.com',
    )
    .action(async (target: string | undefined, options: BackupOptions) => {
      const { setUpBackups } = await import('./backups.ts');
      // A node makes the backup itself, so there KUBECONFIG must not name another cluster.
      const source = selectsIdentity(options) ? sourceOfUser(options) : sourceHere(options.config);
      await withApi(options, (api) => withAnswers((ask) => setUpBackups(api, ask, target, options)), source);
    });

  const alerts = `send a test notification to a receiver of alerts, and add it. It asks for the URL and, for ntfy and webhook, an optional token; for telegram, for the token and the chat ID; ${secretsHelp}`;
  withAccess(command('alerts', alerts))
    .addArgument(new Argument('<type>').choices(receiverTypes))
    .runs('anywhere')
    .examples('kontiki setup alerts ntfy', 'kontiki setup alerts slack --dry-run')
    .action((type: ReceiverType, options: SetupOptions) =>
      withApi(options, (api) => withAnswers((ask) => setUpReceiver(api, ask, type, options))),
    );

  const heartbeat = `ping a dead man's switch regularly while the cluster has a quorum. It asks for the URL; ${secretsHelp}`;
  withAccess(command('heartbeat', heartbeat))
    .runs('anywhere')
    .examples('kontiki setup heartbeat')
    .action((options: SetupOptions) => withApi(options, (api) => withAnswers((ask) => setUpHeartbeat(api, ask, options))));

  withAccess(command('dismiss', `dismiss an item of the checklist. ITEM is one of ${checklistIds.join(', ')}`))
    .addArgument(new Argument('<item>').choices(checklistIds))
    .option('--reopen', 'show the item again')
    .runs('anywhere')
    .examples('kontiki setup dismiss firewall')
    .action(dismiss);
}

function dismiss(id: ChecklistId, options: SetupOptions & { reopen?: true }): Promise<void> {
  return withApi(options, async (api) => {
    const settings = await readSettings(api);
    const { annotations } = dismissalPatch(settings, id, !options.reopen).metadata;
    const change = { ...settingsChange(settings, undefined), annotations };
    if (options.dryRun) return show(api, [change]);

    await apply(api, change);
    say(options.reopen ? `${id} is on the checklist again` : `dismissed ${id}`);
  });
}
