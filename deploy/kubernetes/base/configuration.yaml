# Each pod has its own file with its initial node ID. The ConfigMap name has no hash suffix, so changing one file does not
# restart the other pods, which are needed for quorum.
apiVersion: v1
kind: ConfigMap
metadata:
  name: loquet
data:
  # New nodes wait for `loquet cluster init`. Run it once, by hand. A Job or init container would run it again if all
  # volumes were lost, while clients still hold locks.
  founding.conf: |
    initial_cluster = "1=loquet-0.loquet-peers:7312,2=loquet-1.loquet-peers:7312,3=loquet-2.loquet-peers:7312";
  loquet-0.conf: |
    node_id = 1;
    @include "founding.conf"
  loquet-1.conf: |
    node_id = 2;
    @include "founding.conf"
  loquet-2.conf: |
    node_id = 3;
    @include "founding.conf"
