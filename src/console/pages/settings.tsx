/** The settings of the node that serves the console. Those that need no restart can be changed. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { SettingState } from "../../core/reports/node-figures.ts";
import { showBytes, showMs, UNKNOWN } from "../../core/text/quantities.ts";
import { visibleText } from "../../core/text/visible-text.ts";
import { get, send } from "../api.ts";
import { Choice, DialogButton, Field, Search, textOf } from "../parts/forms.tsx";
import { Badge, Card, Name, Noted, whenLoaded } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { useLoaded } from "../use-loaded.ts";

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
];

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
          submit={(form) => change(textOf(form, "value"))}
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
  const liveColumns: readonly Column<SettingState>[] = [
    ...COLUMNS,
    ["Applies to", 7, ({ live }) => (live === "node" ? "this node" : "all nodes")],
    ["Actions", 11, actions, "actions"],
  ];
  return whenLoaded(loaded, ({ settings }) => {
    const rows = settings.filter(({ name, description }) =>
      `${name} ${description}`.toLowerCase().includes(filter.toLowerCase()),
    );
    const common = { idOf: ({ name }: SettingState) => name, empty: "No setting matches the filter." };
    return (
      <>
        <div class="toolbar">
          <Search label="Filter" value={filter} onChange={setFilter} />
        </div>
        <Card title="While running" aside="A change applies at once and is kept over restarts.">
          <Table
            {...common}
            label="Live settings"
            columns={liveColumns}
            rows={rows.filter(({ live }) => live !== null)}
          />
        </Card>
        <Card title="At the start" aside="From flags, environment or file.">
          <Table {...common} label="Fixed settings" columns={COLUMNS} rows={rows.filter(({ live }) => live === null)} />
        </Card>
      </>
    );
  });
}
