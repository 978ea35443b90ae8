<?xml version="1.0" encoding="UTF-8"?>
<FindBugsFilter>
  <!-- The internal packages are not exported, and share their state on purpose. -->
  <Match>
    <Package name="~loquet\.internal\..*"/>
    <Bug pattern="EI_EXPOSE_REP,EI_EXPOSE_REP2"/>
  </Match>
</FindBugsFilter>
