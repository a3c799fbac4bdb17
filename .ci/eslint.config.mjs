// .ci/run lints every JavaScript file with this, except those that are listed here.
import js from "@eslint/js";
import globals from "globals";

const dashboard = "src/RaftStore.Server/ui";

export default [
  {
    ignores: [
      `${dashboard}/vendor/`,

      // These are older than the linter. Never add a file.
      `${dashboard}/app.js`,
      `${dashboard}/lib/{api,bytes,format,history,hooks,metrics,model,monitor,preact}.js`,
      `${dashboard}/views/{backups,changes,components,feed,history,key,keys,locks,overview,plots,timeline,topology,usage,value}.js`,
      "docs/site/template/public/main.js",
      "samples/javascript/{keys,lock,store}.mjs",
      "tests/RaftStore.Integration/Issuers/provider.mjs",
      "tests/RaftStore.Server.Tests/EndToEnd/EtcdApi/Clients/with-node.js",
    ],
  },
  js.configs.recommended,
  { files: [`${dashboard}/**`, "docs/**"], languageOptions: { globals: globals.browser } },
  { ignores: [`${dashboard}/**`, "docs/**"], languageOptions: { globals: globals.node } },
];
