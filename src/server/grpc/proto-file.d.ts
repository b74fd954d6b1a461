/** The .proto file is imported as text, so that it is part of every bundle. */
declare module "*.proto" {
  const text: string;
  // biome-ignore lint/style/noDefaultExport: the bundler's form
  export default text;
}
