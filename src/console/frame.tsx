/** The frame around every page: navigation, the health of the cluster, theme and user. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { otherConsoles } from "../tools/diagnostics/console-links.ts";
import type { Figures } from "../core/reports/shard-rows.ts";
import { link, useAddress } from "./address.ts";
import { ApiError, type Session } from "./api.ts";
import { useLive } from "./live.ts";
import { BackupsPage } from "./pages/backups.tsx";
import { BucketsPage } from "./pages/buckets.tsx";
import { ChartsPage } from "./pages/charts.tsx";
import { ClusterPage } from "./pages/cluster.tsx";
import { CommandLinePage, forgetCommands } from "./pages/command-line.tsx";
import { FindPage } from "./pages/find.tsx";
import { HotKeysPage } from "./pages/hot-keys.tsx";
import { IntegrityPage } from "./pages/integrity.tsx";
import { EventsPage, SlowPage } from "./pages/journals.tsx";
import { KeysPage } from "./pages/keys.tsx";
import { QueuesPage } from "./pages/queues.tsx";
import { RingPage } from "./pages/ring.tsx";
import { SettingsPage } from "./pages/settings.tsx";
import { ShardPage } from "./pages/shard.tsx";
import { UsersPage } from "./pages/users.tsx";
import { Button, Choice } from "./parts/forms.tsx";
import { Badge, Empty, Failure, Name } from "./parts/layout.tsx";

/** An icon is a path in a square of 20. */
const SECTIONS = {
  Monitor: [
    { path: "cluster", title: "Cluster", Page: ClusterPage, icon: "M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1" },
    { path: "charts", title: "Charts", Page: ChartsPage, icon: "M3 3v14h14M6 13l3-5 3 3 5-6" },
    { path: "shards", title: "Shards", Page: ShardPage, icon: "M10 3l7 4-7 4-7-4zM3 10.5l7 4 7-4M3 14l7 4 7-4" },
    {
      path: "ring",
      title: "Ring",
      Page: RingPage,
      icon: "M3 10a7 7 0 1 0 14 0 7 7 0 1 0-14 0M7 10a3 3 0 1 0 6 0 3 3 0 1 0-6 0M10 3v4M4 13.5l3.4-2M16 13.5l-3.4-2",
    },
    { path: "slow", title: "Slow operations", Page: SlowPage, icon: "M3 10a7 7 0 1 0 14 0 7 7 0 1 0-14 0M10 6v4l3 2" },
    { path: "events", title: "Events", Page: EventsPage, icon: "M3 5h1M7 5h10M3 10h1M7 10h10M3 15h1M7 15h10" },
  ],
  Data: [
    { path: "keys", title: "Keys", Page: KeysPage, icon: "M2 10a3 3 0 1 0 7 0 3 3 0 1 0-7 0M9 10h9v3M14 10v3" },
    {
      path: "find",
      title: "Find",
      Page: FindPage,
      icon: "M3 8.5a5.5 5.5 0 1 0 11 0 5.5 5.5 0 1 0-11 0M12.5 12.5L17 17",
    },
    { path: "queues", title: "Queues", Page: QueuesPage, icon: "M3 5v10M7 5v10M11 10h7M15 7l3 3-3 3" },
    { path: "commands", title: "Command line", Page: CommandLinePage, icon: "M3 5l5 5-5 5M10 15h7" },
    { path: "hot-keys", title: "Hot keys", Page: HotKeysPage, icon: "M11 2l-7 9h5v7l7-9h-5z" },
    {
      path: "buckets",
      title: "Buckets",
      Page: BucketsPage,
      icon: "M3 5c0-3 14-3 14 0s-14 3-14 0l2 11c1 2 9 2 10 0l2-11",
    },
    {
      path: "integrity",
      title: "Integrity",
      Page: IntegrityPage,
      icon: "M10 2l7 3c0 7-3 11-7 13-4-2-7-6-7-13zM7 10l2 2 4-5",
    },
  ],
  Manage: [
    {
      path: "users",
      title: "Users and tokens",
      Page: UsersPage,
      icon: "M7 6a3 3 0 1 0 6 0 3 3 0 1 0-6 0M4 17c0-7 12-7 12 0",
    },
    { path: "backups", title: "Backups", Page: BackupsPage, icon: "M2 4h16v4H2zM4 8v9h12V8M8 11h4" },
    { path: "settings", title: "Settings", Page: SettingsPage, icon: "M3 6h14M3 14h14M7 3v6M13 11v6" },
  ],
};
const PAGES = Object.values(SECTIONS).flat();

/** No answer at all, or that of a proxy which got none. */
const SILENT_STATUSES = [0, 502, 504];
const HEALTH_TONES = { healthy: "good", degraded: "warn", unavailable: "bad" } as const;

interface FrameProps {
  readonly session: Session;
  readonly onLogOut: () => Promise<unknown>;
}

export function Frame(props: FrameProps): VNode {
  const { page, query } = useAddress();
  const { data: live, error } = useLive();
  const { title = "No such page", Page } = PAGES.find(({ path }) => path === page) ?? {};
  const hasRing = live?.figures.nodes.some(({ report }) => report?.quorum !== undefined) === true;
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    document.title = `${title} · EnvelopeDB`;
    // After a link was followed, keyboard and screen reader continue in the new page.
    if (document.activeElement?.tagName === "A") heading.current?.focus();
    scrollTo(0, 0);
  }, [title]);
  useEffect(() => forgetCommands, []);
  const [logoutError, setLogoutError] = useState<Error>();
  const logOut = (): Promise<unknown> =>
    props
      .onLogOut()
      .catch((cause) =>
        setLogoutError(new Error(`The logout failed, so you may still be logged in. ${cause.message}`)),
      );
  return (
    <div class="frame">
      <Sidebar {...props} onLogOut={logOut} page={page} hasRing={hasRing} onSkip={() => heading.current?.focus()} />
      <main>
        <div class="page-head">
          <div>
            <h1 ref={heading} tabIndex={-1}>
              {title}
            </h1>
            <p class="muted">
              {live ? (
                <>
                  <Name text={live.overview.cluster} /> · connected to <Name text={live.overview.node} />
                </>
              ) : (
                "Connecting…"
              )}
            </p>
          </div>
          <div role="status">
            {error ? (
              <Badge tone="bad">no connection</Badge>
            ) : (
              live && <Badge tone={HEALTH_TONES[live.overview.health]}>{live.overview.health}</Badge>
            )}
          </div>
        </div>
        {Page === undefined ? (
          <Empty>Choose a page from the menu.</Empty>
        ) : (
          live && <Page live={live} query={query} session={props.session} />
        )}
        <div class="toast">
          <Failure error={logoutError} />
          {live && error instanceof ApiError && SILENT_STATUSES.includes(error.status) ? (
            <LostNode figures={live.figures} />
          ) : (
            <Failure error={error && new Error(`The figures are out of date. ${error.message}`)} />
          )}
        </div>
      </main>
    </div>
  );
}

function LostNode({ figures }: { readonly figures: Figures }): VNode {
  const others = otherConsoles(figures, new URL(location.href));
  return (
    <p class="failure" role="alert">
      The figures are out of date. <Name text={figures.node} />, the node of this console, does not answer.
      {others.length > 0 && " The cluster may still work. Open the console of"}
      {others.map(({ name, url }, i) => (
        <span key={name}>
          {i === 0 ? " " : " or "}
          <a href={url}>{name}</a>
        </span>
      ))}
    </p>
  );
}

type SidebarProps = FrameProps & { readonly page: string; readonly hasRing: boolean; readonly onSkip: () => void };

function Sidebar({ page, hasRing, session, onLogOut, onSkip }: SidebarProps): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <header class={isOpen ? "sidebar open" : "sidebar"}>
      <button type="button" class="skip" onClick={onSkip}>
        Skip to content
      </button>
      <span class="brand">EnvelopeDB</span>
      <button type="button" class="menu" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Menu
      </button>
      <nav aria-label="Pages">
        {Object.entries(SECTIONS).map(([section, pages]) => (
          <div key={section}>
            <p>{section}</p>
            {pages
              .filter(({ path }) => hasRing || path !== "ring")
              .map(({ path, title, icon }) => (
                <a
                  key={path}
                  href={link(path)}
                  aria-current={path === page ? "page" : undefined}
                  onClick={() => setOpen(false)}
                >
                  <svg viewBox="0 0 20 20" aria-hidden="true">
                    <path d={icon} />
                  </svg>
                  {title}
                </a>
              ))}
          </div>
        ))}
      </nav>
      <div class="account">
        <Choice
          label="Theme"
          value={document.documentElement.dataset["theme"] ?? ""}
          options={["system", "light", "dark"]}
          onChange={setTheme}
        />
        {session.loginRequired && (
          <Button onClick={onLogOut}>
            Log out <Name text={session.user ?? ""} />
          </Button>
        )}
      </div>
    </header>
  );
}

function setTheme(theme: string): void {
  document.documentElement.dataset["theme"] = theme;
  localStorage.setItem("theme", theme);
}
