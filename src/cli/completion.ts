/**
 * `completion SHELL` prints a script for bash, zsh or fish. The scripts call this program (`complete WORD…`, hidden)
 * for the candidates, so they support all subcommands and options of the installed version.
 */
import { Argument, type Command, type Option } from "commander";
import { typedCommand } from "./own-command.ts";

const SCRIPTS = {
  bash: `_envelopedb() {
  COMPREPLY=($(compgen -W "$("\${COMP_WORDS[0]}" complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}")" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _envelopedb envelopedb edb
`,
  zsh: `#compdef envelopedb edb
_envelopedb() {
  local -a found
  found=(\${(f)"$("\${words[1]}" complete -- "\${(@)words[2,CURRENT]}")"})
  compadd -a found || _files
}
compdef _envelopedb envelopedb edb
`,
  fish: `function __envelopedb_complete
  set -l words (commandline -opc) (commandline -ct)
  $words[1] complete -- $words[2..]
end
complete -c envelopedb -a '(__envelopedb_complete)'
complete -c edb -a '(__envelopedb_complete)'
`,
} as const;

type Shell = keyof typeof SCRIPTS;

export function addCompletion(program: Command): void {
  program
    .command("completion")
    .description(`print a completion script: ${typedCommand("completion bash")} >> ~/.bashrc`)
    .addArgument(new Argument("<shell>").choices(Object.keys(SCRIPTS)))
    .action((shell: Shell) => void process.stdout.write(SCRIPTS[shell]));
  program
    .command("complete", { hidden: true })
    .argument("[words...]")
    .action((words: string[]) => void process.stdout.write(`${candidates(program, words).join("\n")}\n`));
}

/** The candidates for the last word. */
function candidates(program: Command, words: readonly string[]): readonly string[] {
  const typed = words.slice(0, -1);
  const last = words.at(-1) ?? "";
  let command = program;
  for (const word of typed) command = command.commands.find((one) => one.name() === word) ?? command;
  const before = command.options.find(({ long, short }) => [long, short].includes(typed.at(-1)));
  const next = before !== undefined && takesValue(before) ? (before.argChoices ?? []) : wordsOf(command, last);
  return next.filter((word) => word.startsWith(last));
}

function wordsOf(command: Command, last: string): readonly string[] {
  if (last.startsWith("-"))
    return command.options.filter(({ hidden }) => !hidden).map(({ long, flags }) => long ?? flags);
  const choices = command.registeredArguments.flatMap(({ argChoices }) => argChoices ?? []);
  const visible = command.createHelp().visibleCommands(command);
  return [...visible.map((one) => one.name()), ...choices];
}

function takesValue({ required, optional }: Option): boolean {
  return required || optional;
}
