/** The settings of the node that serves the console, by topic. Those that need no restart can be changed. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { SettingState } from "../../core/reports/node-figures.ts";
import { isSetting, SETTINGS, TOPICS } from "../../core/settings/setting-table.ts";
import { showBytes, showMs, UNKNOWN } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { get, send } from "../api.ts";
import { Choice, DialogButton, Field, Search, textOf } from "../parts/forms.tsx";
import { Badge, Card, Empty, Name, Noted, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

const SCOPES = { node: "to this node", cluster: "to all nodes" };
const COLUMNS: readonly Column<SettingState>[] = [
  ["Setting", 26, ({ name, description }) => <Noted class="key-name" text={name} note={description} />, "wrap"],
  [
    "Value",
    13,
    (setting) => (
      <>
        <Name text={withUnit(setting)} /> {setting.changed && <Badge tone="accent">changed</Badge>}
      </>
    ),
    "wrap",
  ],
  ["A change applies", 9, ({ live }) => (live === null ? <span class="muted">at the next start</span> : SCOPES[live])],
];

/** The page may have been loaded before an upgrade that added the setting. */
function topicOf({ name }: SettingState): string {
  return TOPICS[isSetting(name) ? SETTINGS[name].topic : "tuning"];
}

/** The name of a setting has its unit. */
function withUnit({ name, value }: SettingState): string {
  if (!/^\d+$/.test(value)) return value || UNKNOWN;
  if (name.includes("Bytes")) return showBytes(Number(value)) + (name.endsWith("PerSecond") ? "/s" : "");
  if (name.endsWith("Micros")) return showMs(Number(value) / 1000);
  return /Ms(Max)?$/.test(name) ? showMs(Number(value)) : value;
}

export function SettingsPage(): VNode {
  const loaded = useLoaded("settings", () => get<{ settings: SettingState[] }>("settings"));
  const [filter, setFilter] = useState("");
  const actions = ({ name, value, startValue, description, choices, changed }: SettingState): VNode => {
    const change = (to: string | null): Promise<void> => send("PATCH", "settings", { [name]: to }).then(loaded.reload);
    return (
      <>
        {changed && (
          <DialogButton
            label="Reset"
            title={`Reset ${name} to “${visibleText(startValue)}”?`}
            submit={() => change(null)}
          />
        )}
        <DialogButton
          label="Change"
          title={`Change ${name}`}
          action="Save"
          submit={async (form) => (textOf(form, "value") === value ? loaded.reload() : change(textOf(form, "value")))}
        >
          {choices === null ? (
            <Field label="Value" name="value" defaultValue={value} hint={description} />
          ) : (
            <Choice label="Value" name="value" value={value} options={choices} />
          )}
        </DialogButton>
      </>
    );
  };
  const columns: readonly Column<SettingState>[] = [
    ...COLUMNS,
    ["Actions", 11, (setting) => setting.live !== null && actions(setting), "actions"],
  ];
  return whenLoaded(loaded, ({ settings }) => {
    const matching = settings.filter((setting) =>
      `${setting.name} ${setting.description} ${topicOf(setting)}`.toLowerCase().includes(filter.toLowerCase()),
    );
    const byTopic = Map.groupBy(matching, topicOf);
    return (
      <>
        <div class="toolbar">
          <Search label="Filter" value={filter} onChange={setFilter} />
        </div>
        <p class="muted">
          A change that you make here applies at once and is kept over restarts. The other settings come from flags,
          environment or file.
        </p>
        {Object.values(TOPICS)
          .filter((topic) => byTopic.has(topic))
          .map((topic) => (
            <Card key={topic} title={topic}>
              <Table label={topic} columns={columns} rows={byTopic.get(topic)!} idOf={({ name }) => name} />
            </Card>
          ))}
        {matching.length === 0 && <Empty>No setting matches the filter.</Empty>}
      </>
    );
  });
}
