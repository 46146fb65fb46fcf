// Volumes: a provisioner of folders, and what the kubelet makes of a pod's volumes.

package chart

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// provisionVolumes serves the default storage class. As in most clusters, a claim gets its volume
// only when the scheduler has chosen a node for its first pod.
func provisionVolumes() error {
	err := api.call("POST", "/apis/storage.k8s.io/v1/storageclasses", object{
		"metadata": object{
			"name": "folders", "annotations": object{"storageclass.kubernetes.io/is-default-class": "true"},
		},
		"provisioner": "tenet.test/folders", "volumeBindingMode": "WaitForFirstConsumer",
	}, nil)
	claims := follow[claim]("/api/v1/persistentvolumeclaims")
	go func() {
		served := map[string]bool{}
		for range time.Tick(tick) {
			for _, c := range claims.all() {
				if c.Metadata.Annotations["volume.kubernetes.io/selected-node"] != "" && !served[c.Metadata.UID] {
					served[c.Metadata.UID] = true
					check(provision(c))
				}
			}
		}
	}()
	return err
}

func provision(c claim) error {
	name := "pv-" + c.Metadata.UID
	if err := os.MkdirAll(volumeFolder(name), 0o755); err != nil {
		return err
	}
	return api.call("POST", "/api/v1/persistentvolumes", object{
		"metadata": object{"name": name},
		"spec": object{
			"capacity": c.Spec.Resources.Requests, "accessModes": []string{"ReadWriteOnce"},
			"storageClassName": "folders", "hostPath": object{"path": volumeFolder(name)},
			"claimRef": object{"namespace": c.Metadata.Namespace, "name": c.Metadata.Name, "uid": c.Metadata.UID},
		},
	}, nil)
}

func volumeFolder(name string) string { return filepath.Join(folder, "volumes", name) }

// claimFolder returns the folder of the volume that a claim is bound to.
func claimFolder(namespace, name string) (string, error) {
	var c claim
	if err := api.call("GET", path(namespace, "persistentvolumeclaims", name), nil, &c); err != nil {
		return "", err
	}
	if c.Spec.VolumeName == "" {
		return "", fmt.Errorf("the claim %s is not bound", name)
	}
	return volumeFolder(c.Spec.VolumeName), nil
}

// prepareVolume returns the folder of one of a pod's volumes. It writes the present content of a
// ConfigMap or a secret each time.
func prepareVolume(p pod, v volume) (string, error) {
	namespace, security := p.Metadata.Namespace, p.Spec.SecurityContext
	if v.PersistentVolumeClaim != nil {
		place, err := claimFolder(namespace, v.PersistentVolumeClaim.ClaimName)
		if err != nil {
			return "", err
		}
		return place, giveToGroup(place, security.FSGroup, security.FSGroupChangePolicy)
	}
	place := volumeFolder(p.Metadata.UID + "-" + v.Name)
	check(os.MkdirAll(place, 0o755))
	var files map[string]string
	var err error
	switch {
	case v.ConfigMap != nil:
		files, err = dataOf(namespace, "configmaps", v.ConfigMap.Name)
	case v.Secret != nil:
		files, err = dataOf(namespace, "secrets", v.Secret.SecretName)
	case v.EmptyDir != nil:
		err = giveToGroup(place, security.FSGroup, "Always")
	default:
		check(fmt.Errorf("the stand-in kubelet does not know the kind of the volume %s", v.Name))
	}
	for name, content := range files {
		draft := filepath.Join(place, ".draft")
		check(errors.Join(os.WriteFile(draft, []byte(content), 0o440), os.Chown(draft, 0, security.FSGroup),
			os.Rename(draft, filepath.Join(place, name))))
	}
	return place, err
}

// dataOf returns the keys and values of a ConfigMap or a secret.
func dataOf(namespace, kinds, name string) (map[string]string, error) {
	if kinds == "configmaps" {
		var configMap struct{ Data map[string]string }
		err := api.call("GET", path(namespace, kinds, name), nil, &configMap)
		return configMap.Data, err
	}
	var secret struct{ Data map[string][]byte }
	err := api.call("GET", path(namespace, kinds, name), nil, &secret)
	data := map[string]string{}
	for key, value := range secret.Data {
		data[key] = string(value)
	}
	return data, err
}

// giveToGroup does what fsGroup asks for.
func giveToGroup(root string, group int, policy string) error {
	info, err := os.Stat(root)
	if err != nil || policy == "OnRootMismatch" && int(info.Sys().(*syscall.Stat_t).Gid) == group {
		return err
	}
	return filepath.Walk(root, func(name string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		mode := info.Mode() | 0o660
		if info.IsDir() {
			mode |= 0o110 | fs.ModeSetgid
		}
		return errors.Join(os.Chown(name, -1, group), os.Chmod(name, mode))
	})
}
