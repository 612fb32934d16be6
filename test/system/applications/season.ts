/** Installs applications side by side on three machines, uses them while one machine dies and comes back, and checks their data. */
import type { Lab } from '../../support/lab.ts';
import type { Application } from './application.ts';
import { writeDebianImages } from './debian-images.ts';
import { install, type User } from './user.ts';

export interface Season {
  applications: readonly Application[];
  /** Uses of each application that must succeed before the machine dies, while it is away if the application outlives that, and afterwards. */
  usesMin: number;
  /** How long each of these three times takes at least. */
  phaseMs: number;
  /** The machine that dies. */
  victim: number;
  say(text: string): void;
}

/** What was found of each application's data, or what went wrong, by its name. */
export type Outcomes = Map<string, { found: string } | { error: unknown }>;

export async function live(lab: Lab, season: Season): Promise<Outcomes> {
  const { applications, say } = season;
  const archive = `${lab.dir}/applications.tar`;
  await writeDebianImages(
    archive,
    applications.flatMap(({ images }) => images),
  );
  await lab.dev('image', 'import', archive);
  const results: Outcomes = new Map();
  const users: User[] = [];
  await Promise.all(
    applications.map(async (application) => {
      try {
        const user = await install(lab, application, { say, pauseMs: 200 });
        users.push(user);
        // Others may take long yet.
        user.rest();
        say(`${application.name}: installed`);
      } catch (error) {
        results.set(application.name, { error });
      }
    }),
  );
  /** The applications are in use when it happens. Whoever has used one enough afterwards rests until the next event. */
  const after = async (event: () => Promise<void>, what: string, allServe: boolean) => {
    for (const user of users) user.goOn();
    await event();
    say(what);
    const untilMs = performance.now() + season.phaseMs;
    const uses = ({ application }: User) => (allServe || application.outlivesMachine ? season.usesMin : 0);
    await Promise.all(users.map((user) => user.succeeds(uses(user), untilMs).then(() => user.rest())));
  };
  const victim = String(season.victim);
  await after(async () => undefined, 'all machines are there', true);
  await after(() => lab.dev('kill', victim), `peer-${victim} is dead`, false);
  await after(() => lab.startPeer(victim), `peer-${victim} is back`, true);
  for (const user of users) {
    try {
      results.set(user.application.name, { found: await user.end() });
    } catch (error) {
      results.set(user.application.name, { error });
    }
  }
  return results;
}
