/* Written by `npm run build`. licenses.txt has the licenses of the libraries. */
var $e,Ni,mf,kn,Ur,Tl,Ri,Sl,Oi,Wr,zr,Ii,qo=Symbol.for("pv"),Cl={},El=[],hf=/^m(i|n|o|s|text|space)$/,Hi=Array.isArray,Gr=El.slice,jn=Object.assign;function zn(e){e&&e.parentNode&&e.remove()}function Fi(e,t,n){var o,l,r,s={},a=arguments.length;for(r in t)r=="key"?o=t[r]:r=="ref"&&typeof e!="function"?l=t[r]:s[r]=t[r];return a>2&&(s.children=a>3?Gr.call(arguments,2):n),Go(e,s,o,l,null)}function Go(e,t,n,o,l){var r={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:qo,__v:l||++Ni,__i:-1,__u:0};return!l&&$e.vnode&&$e.vnode(r),r}function Ml(e){return e.children}function xl(e,t){this.props=e,this.context=t,this.__g=0}function Wn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Wn(e.__,e.__i+1)}function jr(e){(8&e.__g||(e.__g|=8,kn.push(e),Tl++))&&Ur==$e.debounceRendering||((Ur=$e.debounceRendering)||queueMicrotask)(Bi)}function Bi(){try{for(var e,t,n,o,l,r,s,a=1;kn.length;)if($e.__k&&$e.__k(),kn.length>a&&kn.sort(Ri),e=kn.shift(),a=kn.length,e&&8&e.__g&&(l=e.__P)&&(o=(t=e.__v).__e,r=[],s=[],(n=jn({constructor:qo},t)).__v=t.__v+1,$e.vnode&&$e.vnode(n),qr(l,n,t,e.__n,l.namespaceURI,32&t.__u?[o]:null,r,o||Wn(t),32&t.__u,s),n.__v=t.__v,n.__.__k[n.__i]=n,ji(r,n,s),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.some(function(u){return u&&(n.__e=u.__e)})}finally{(Tl=kn.length)&&(Ur||queueMicrotask)(Bi)}}function Vi(e,t,n,o,l,r,s,a,u,d,h){var g,_,$,y,C,k,A,b=o.__k||El;for(Hi(t)||(t=[t]),u=$f(n,t,b,u,k=t.length),g=0;g<k;g++)($=n.__k[g])!=null&&(_=~$.__i&&b[$.__i]||Cl,$.__i=g,A=qr(e,$,_,l,r,s,a,u,d,h),y=$.__e,(_.ref!=$.ref||8&_.__u)&&(_.ref&&Yr(_.ref,null,$,_),$.ref&&h.push($.ref,$.__c||y,$)),C=C||y,!(4&$.__u)||$.__v&&u&&u==_.__e&&typeof $.type=="function"?typeof $.type=="function"&&A!==void 0?u=A:y&&(u=y.nextSibling):u=Ui($,u,e,!_.__v),_.__&&(_.__=_.__e=null),$.__u&=-21);return n.__e=C,u}function $f(e,t,n,o,l){var r,s,a,u,d,h,g,_,$,y=n.length,C=y,k=0,A=0,b=e.__k=Array(l);for(r=0;r<l;r++)(s=t[r])!=null&&typeof s!="boolean"&&typeof s!="function"?(typeof s!="object"||s.constructor===String?s=b[r]=Go(null,s):Hi(s)?s=b[r]=Go(Ml,{children:s}):s.constructor===qo&&s.__b?s=b[r]=Go(s.type,s.props,s.key,s.ref,s.__v):b[r]=s,u=r+k,s.__=e,s.__b=e.__b+1,a=null,~(d=s.__i=gf(s,n,u,C))&&(C--,(a=n[d])&&(a.__u|=2)),a&&a.__v?(s.__u|=16,d==u-1?k--:d==u+1?k++:d!=u&&(d>u?k--:k++,A=1)):(~d||(l>y?k--:l<y&&k++),typeof s.type!="function"&&(s.__u|=4))):b[r]=null;if(A){for(h=[],g=[],r=0;r<l;r++)if((s=b[r])&&16&s.__u){for(k=0,_=h.length;k<_;)h[$=k+_>>1]<s.__i?k=$+1:_=$;h[k]=s.__i,g[r]=k+1}for(k=h.length;r--;)g[r]&&(g[r]==k?k--:b[r].__u|=4)}if(C)for(r=0;r<y;r++)!(a=n[r])||2&a.__u||(a.__e==o&&(o=Wn(a)),Kr(a,a));return o}function Ui(e,t,n,o){var l,r,s,a,u;if(typeof e.type=="function"){if(e.props.__P)return t;if(l=e.__k)for(r=0;r<l.length;r++)(s=l[r])&&(s.__=e,t=Ui(s,t,n,!1));return t}for(t&&!t.parentNode&&(t=Wn(e))&&!t.parentNode&&(t=null),a=e.__e,u=t;u&&u.nodeType==8;)u=u.nextSibling;for(a!=u&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,t):n.insertBefore(a,t||null)),t=a;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s"););return t}function gf(e,t,n,o){var l,r=e.key,s=e.type,a=t[n],u=a&&!(2&a.__u);if(a===null&&r==null||u&&r==a.key&&s==a.type)return n;if(o>(u?1:0)){for(l=n-1;l>=0;l--)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l;for(l=n+1;l<t.length;l++)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l}return-1}function Di(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function bl(e,t,n,o,l){var r,s;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||Di(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Di(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(s=zr[t]||(zr[t]=_f(t)),(e.__a||(e.__a={}))[t]=Wr,r=t!=(t=t.replace(Oi,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),n?e.addEventListener(t,s,r):e.removeEventListener(t,s,r));else{if(l=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function _f(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[Sl]==null)t[Sl]=Wr++;else if(t[Sl]<this.__a[e])return;return n($e.event?$e.event(t):t)}}}function qr(e,t,n,o,l,r,s,a,u,d){var h,g,_,$,y,C,k,A,b,L,x,Q,O,X,W,te,j,M,G=t.type;if(t.constructor!==qo)return null;128&n.__u&&(u=32&n.__u,h=n.__c.__z)&&(t.__u|=u,g=r=[],h.nodeType==8?a=kl(h,r):r.push(h),a=r[0]||a),(h=$e.__b)&&h(t);e:if(typeof G=="function"){_=s.length;try{if(A=t.props,b=(h=G.prototype)&&h.render,L=(h=G.contextType)&&o[h.__c],x=h?L?L.props.value:h.__:o,($=n.__c)?(t.__c=$,2&$.__g&&($.__g|=1)):(b?t.__c=$=new G(A,x):(t.__c=$=new xl(A,x),$.constructor=G,$.render=wf),L&&L.sub($),$.state||($.state={}),$.__n=o,$.__g|=8,$.__h=[],$.__k=[]),b&&($.__s||($.__s=$.state),G.getDerivedStateFromProps&&($.__s==$.state&&($.__s=jn({},$.__s)),jn($.__s,G.getDerivedStateFromProps(A,$.__s)))),y=$.props,C=$.state,$.__v=t,n.__c){if(A!==y&&b&&!G.getDerivedStateFromProps&&$.componentWillReceiveProps&&$.componentWillReceiveProps(A,x),t.__v==n.__v&&!(8&$.__g)||!(4&$.__g)&&$.shouldComponentUpdate&&$.shouldComponentUpdate(A,$.__s,x)===!1){t.__v!=n.__v&&($.props=A,$.state=$.__s,$.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(D){D&&(D.__=t)}),El.push.apply($.__h,$.__k),$.__k=[],$.__h.length&&s.push($),a=Wn(n);break e}$.componentWillUpdate&&$.componentWillUpdate(A,$.__s,x),b&&$.componentDidUpdate&&$.__h.push(function(){$.componentDidUpdate(y,C,k)})}else b&&!G.getDerivedStateFromProps&&$.componentWillMount&&$.componentWillMount(),b&&$.componentDidMount&&$.__h.push($.componentDidMount);$.context=x,$.props=A,$.__P=e,$.__g&=-5,Q=$e.__r,O=b?1:25;do $.__g&=-9,Q&&Q(t),h=$.render($.props,$.state=$.__s,$.context);while(8&$.__g&&--O);b&&(El.push.apply($.__h,$.__k),$.__k=[]),$.state=$.__s,$.getChildContext&&(o=jn({},o,$.getChildContext())),b&&n.__c&&$.getSnapshotBeforeUpdate&&(k=$.getSnapshotBeforeUpdate(y,C)),X=h&&h.type===Ml&&h.key==null?h.props.children:h,A.__P&&(h=a,l=(e=A.__P).namespaceURI,u=r=null,n.props&&n.props.__P!=e&&(n.__k.some(function(D){D&&Kr(D,D)}),n.__k=null),a=n.__k&&Wn(n,0)),a=Vi(e,X,t,n,o,l,r,s,a,u,d),A.__P&&(t.__e=null,a=h),t.__u&=-161,g&&g.some(zn),$.__h.length&&s.push($),1&$.__g&&($.__g&=-4)}catch(D){if(s.length=_,t.__v=null,u||r)if(D&&D.then){if(t.__u|=128|u,r){for(~(j=r.indexOf(a||void 0))||(j=r.length);(M=r[j-1])&&M.nodeType==8;)j--;for(;j<r.length;j++)if(M=r[j])if(r[j]=null,W){if(M==te)break}else{if(M.nodeType!=8)break;M.data.startsWith("$s")&&(te=kl(W=M))}}if(!W){for(;a&&a.nodeType==8&&a.nextSibling;)a=a.nextSibling;W=a}(h=kl(W=t.__c.__z||(t.__c.__z=W)))?(t.__e=W,a=h):t.__e=a,a=a&&a.nextSibling}else r&&r.some(zn);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(K){K&&(K.__=t)}),D&&D.then||zi(t),(h=n.__c)&&h.__v!=t&&((t.__c=h).__v=t),$e.__e(D,t,n)}}else a=t.__e=vf(n.__e,t,n,o,l,r,s,u,d,e);return(h=$e.diffed)&&h(t),a}function kl(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function zi(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(zi))}function ji(e,t,n){for(var o=0;o<n.length;)Yr(n[o++],n[o++],n[o++]);$e.__c&&$e.__c(t,e),e.some(function(l){try{e=l.__h,l.__h=[],e.some(function(r){r.call(l)})}catch(r){$e.__e(r,l.__v)}})}function vf(e,t,n,o,l,r,s,a,u,d){var h,g,_,$,y,C,k,A,b=n.props||Cl,L=t.props,x=t.type;if(x=="svg"?l="http://www.w3.org/2000/svg":x=="math"?l="http://www.w3.org/1998/Math/MathML":l||(l="http://www.w3.org/1999/xhtml"),r){for(h=0;h<r.length;h++)if((y=r[h])&&(x?y.localName==x:y.nodeType==3)){e=y,r[h]=null;break}}if(!e){if(A=d.ownerDocument||document,!x)return A.createTextNode(L);e=A.createElementNS(l,x,L.is?L:d),a&&($e.__m&&$e.__m(t,r),a=!1),r=null}if(x){if(d=x=="template"&&e.content||e,r=x=="textarea"&&L.defaultValue!=null?null:r&&Gr.call(d.childNodes),!a&&r)for(b={},h=0;h<e.attributes.length;h++)b[(y=e.attributes[h]).name]=y.value;for(h in b)y=b[h],h=="dangerouslySetInnerHTML"?_=y:h=="children"||h in L||h=="value"&&"defaultValue"in L||h=="checked"&&"defaultChecked"in L||bl(e,h,null,y,l);for(h in L)y=L[h],h=="children"?$=y:h=="dangerouslySetInnerHTML"?g=y:h=="value"?C=y:h=="checked"?k=y:a&&typeof y!="function"||b[h]===y||bl(e,h,y,b[h],l);g?(a||_&&(g.__html==_.__html||g.__html==e.innerHTML)||(e.innerHTML=g.__html),t.__k=[]):(_&&(e.textContent=""),(x=="foreignObject"||l=="http://www.w3.org/1998/Math/MathML"&&hf.test(x))&&(l="http://www.w3.org/1999/xhtml"),Vi(d,$,t,n,o,l,r,s,r?r[0]:n.__k&&Wn(n,0),a,u),r&&r.some(zn)),a&&x!="textarea"||(h="value",x=="progress"&&C==null?e.removeAttribute(h):C==null||C===e[h]&&(x!="progress"||C)||bl(e,h,C,b[h],l),h="checked",k!=null&&k!=e[h]&&bl(e,h,k,b[h],l))}else b===L||a&&e.data==L||(e.data=L);return e}function Yr(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(l){$e.__e(l,n)}}function Kr(e,t,n){var o,l,r,s;if($e.unmount&&$e.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||Yr(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){$e.__e(a,t)}o.__P=o.__n=null}if(o=e.__k)for(s=0;s<o.length;s++)o[s]&&Kr(o[s],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(l=kl(o,r=[]))&&(o==e.__e&&r.some(zn),zn(l),zn(o)),zn(e.__e)),e.__e=e.__c=e.__=null}function wf(e,t,n){return this.constructor(e,n)}function Wi(e,t){var n,o,l,r;$e.__&&$e.__(e,t),t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Go(Ml,{children:[e]}),l=[],r=[],qr(t,t.__k,o||Cl,Cl,t.namespaceURI,o?null:t.firstChild?Gr.call(t.childNodes):null,l,o?o.__e:t.firstChild,n,r),ji(l,t.__k,r),t.__k.props.children=null}function Gi(e){function t(n){var o,l;return this.getChildContext||(o=new Set,(l={})[t.__c]=this,this.getChildContext=function(){return l},this.shouldComponentUpdate=function(r){this.props.value!=r.value&&o.forEach(function(s){s.__g|=4,jr(s)})},this.sub=function(r){o.add(r);var s=r.componentWillUnmount;r.componentWillUnmount=function(){o.delete(r),s&&s.call(r)}}),n.children}return t.__c="__cC"+Ii++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}$e={__e:function(e,t,n,o){for(var l,r,s;t=t.__;)if((l=t.__c)&&(t=l.__v)&&!(1&l.__g)){l.__g|=4;try{if((s=(r=l.constructor)&&r.getDerivedStateFromError)&&l.setState(r.getDerivedStateFromError(e)),l.componentDidCatch&&(l.componentDidCatch(e,o||{}),s=1),s&&8&l.__g)return void(l.__g|=2)}catch(a){e=a}}throw Tl=0,e}},Ni=0,mf=function(e){return e!=null&&e.constructor===qo},xl.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=jn({},this.state)),typeof e=="function"&&(e=e(jn({},n),this.props)),e&&(jn(n,e),this.__v&&(t&&this.__k.push(t),jr(this)))},xl.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),jr(this))},xl.prototype.render=Ml,kn=[],Tl=0,Ri=function(e,t){return e.__v.__b-t.__v.__b},Sl=Symbol(),Oi=/(PointerCapture)$|Capture$/i,Wr=0,zr={},Ii=0;var ea,Xe,qi,Jr=Object.is,Al=0,ta=[],Ll=[],Je=$e,Yi=Je.__r,Ki=Je.diffed,Ji=Je.__c,Qi=Je.unmount;function ko(e){var t=ea++;Je.__h&&Je.__h(Xe,t,Al||e),Al=0;var n=Xe.__H||(Xe.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function Y(e){return Al=1,yf(ra,e)}function yf(e,t,n){var o,l=ko(2);return l.t=e,l.__c||(l.__=[n?n(t):ra(void 0,t),function(r){var s=(l.__N||l.__)[0],a=l.t(s,r);Jr(s,a)||(l.__N=[a,l.__[1]],l.__c.setState({}))}],l.__c=Xe,Xe.__f||(Xe.__f=!0,Xe.shouldComponentUpdate=(o=Xe.shouldComponentUpdate,function(r,s,a){var u=this.__H;if(!u)return!0;var d=!1,h=this.props!=r;if(u.__.some(function(_){_.__N&&(d=!0,Jr(_.__[0],_.__N[0])||(h=!0))}),o){var g=o.call(this,r,s,a);return d?g||h:g}return!d||h}))),l.__}function ft(e,t){var n=ko(3);!Je.__s&&Zr(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,Xe.__H.__h.push(n))}function et(e,t){var n=ko(4);!Je.__s&&Zr(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,Xe.__h.push(n))}function dt(e){return Al=5,mn(function(){return{current:e}},[])}function mn(e,t){var n=ko(7);return Zr(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function na(e){var t=Xe.context[e.__c],n=ko(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(Xe)),t.props.value):e.__}function oa(e){var t=ko(10),n=Y();return t.__=e,Xe.componentDidCatch||(Xe.componentDidCatch=function(o,l){t.__&&t.__(o,l),n[1](o)}),[n[0],function(){return n[1]()}]}function la(e){for(var t,n=[],o=function(){try{Yo(t)}catch(l){e?Je.__e(l,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw l},n.push(t))}};t=Ll.shift();)o();Ll=n}function bf(){var e;do for(la(1);e=ta.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Yo),t.__h.some(Qr),t.__h=[]}catch(n){t.__h=[],Je.__e(n,e.__v)}}while(Ll.length)}Je.__k=la,Je.__r=function(e){Yi&&Yi(e);var t=e.__c,n=t.__H;n&&(Xe==t?t.__h=[]:(n.__h.some(Yo),n.__h.some(Qr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),Xe=t,ea=0},Je.diffed=function(e){Ki&&Ki(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&Xi(ta.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),Xe=null},Je.__c=function(e,t){t.some(function(n){try{n.__h.some(Yo),n.__h=n.__h.filter(function(o){return!o.__||Qr(o)})}catch(o){n.__h=[function(){throw o}]}}),Ji&&Ji(e,t)},Je.unmount=function(e){Qi&&Qi(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(l){try{if(l.__P&&l.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}l.__P=n,Xi(Ll.push(l))}else Yo(l)}catch(r){t=r}}),o.__H=void 0,t&&Je.__e(t,o.__v))};var Zi=typeof requestAnimationFrame=="function";function Sf(e){var t=function(){clearTimeout(n),Zi&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=Zi&&requestAnimationFrame(t)}function Xi(e){e!=1&&qi==Je.requestAnimationFrame||((qi=Je.requestAnimationFrame)||Sf)(bf)}function Yo(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function Qr(e){e.__c=e.__()}function Zr(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!Jr(n,e[o])})}function ra(e,t){return typeof t=="function"?t(e):t}var Xr=`pumphouse-token:${location.pathname}`,sa=["read","deploy","operate"],Pl={token:os(e=>e.getItem(Xr))},es=()=>{},ts=Gi();function Ko(){return Pl.token}function Dl(e){os(t=>t.setItem(Xr,e)),es(Pl={token:e})}function Gn(e){os(t=>t.removeItem(Xr)),es(Pl={reason:e})}function ia(){let[e,t]=Y(Pl);return et(()=>{es=t},[]),e}function ns(e){let t=na(ts);if(e&&sa.indexOf(t.role)<sa.indexOf(e))return`needs the role ${e}; your token has the role ${t.role}`}function os(e){try{return e(sessionStorage)}catch{return null}}var xf=1e4,kf="The host no longer accepts your token. It was revoked or replaced.",Nl=class extends Error{constructor(t,n){super(n),this.status=t}get isTemporary(){return this.status===0||this.status===429||this.status>=500}};function kt(e,...t){return String.raw(e,...t.map(encodeURIComponent))}function Tt(e,t){let n=new URLSearchParams(Object.entries(t).filter(([,o])=>o));return n.toString()?`${e}?${n}`:e}function Tn(e){let[t,n]=e.split("/");return kt`v1/handlers/${t}/${n}`}function Ht(e,t){return Ft("GET",e,{signal:t})}async function Ft(e,t,n={}){let{token:o=Ko()}=n,{status:l,text:r}=await Tf(e,t,{...n,token:o});if(l===401&&o&&o===Ko()&&Gn(kf),l===204)return null;let s=Cf(r);if(l<300&&s)return s;throw new Nl(l,s?.detail??`unexpected answer with status ${l}`)}async function Tf(e,t,{token:n,body:o,signal:l,timeoutMs:r=xf}){let s=AbortSignal.timeout(r),a={From:"web-ui"};n&&(a.Authorization=`Bearer ${n}`),o&&(a["Content-Type"]="application/json");try{let u=await fetch(t,{method:e,headers:a,body:o&&JSON.stringify(o),cache:"no-store",signal:l?AbortSignal.any([l,s]):s});return{status:u.status,text:await u.text()}}catch{let u=s.aborted?"didn't answer in time":"can't be reached";throw new Nl(0,`the host ${u}`)}}function Cf(e){try{return JSON.parse(e)}catch{return null}}function qn(){(document.querySelector("dialog[open] h2")??document.querySelector("h1"))?.focus({preventScroll:!0})}function aa(){let e=null;addEventListener("focusin",n=>e=n.target),addEventListener("pointerdown",()=>e=null),new MutationObserver(()=>{!e||document.activeElement!==document.body||(e.isConnected?e.focus({preventScroll:!0}):qn())}).observe(document.body,{childList:!0,subtree:!0})}var Ef=new Intl.NumberFormat("en-US",{maximumFractionDigits:1}),Mf=new Intl.NumberFormat("en-US",{notation:"compact"}),ca={hour:"2-digit",minute:"2-digit",hourCycle:"h23"},Af={...ca,second:"2-digit"},Lf=new Intl.DateTimeFormat("en-US",ca),Pf=new Intl.DateTimeFormat("en-US",{...Af,month:"short",day:"numeric"}),ls=["B","KiB","MiB","GiB"],V=e=>Ef.format(e),ua=e=>Mf.format(e),Rl=e=>Lf.format(e),fa=e=>Pf.format(e),_t=e=>e.reduce((t,n)=>t+n,0),Yn=e=>e.slice(0,12),Bt=e=>e.charAt(0).toUpperCase()+e.slice(1);function Me(e,t,n=`${t}s`){return`${V(e)} ${e===1?t:n}`}function Fe(e){return Me(e,"dead letter")}function Ol(e){return e>0&&e<.1?"<0.1/s":`${V(e<10?e:Math.round(e))}/s`}function hn(e){return e<120?`${Math.max(0,Math.floor(e))} s`:e<7200?`${Math.floor(e/60)} min`:`${V(Math.floor(e/3600))} h`}function Cn(e){let t=Math.max(0,ls.findLastIndex((n,o)=>e>=1024**o));return`${V(e/1024**t)} ${ls[t]}`}function da(e){let[,t,n]=e.match(/^([\d.]+) ?(B|[KMG]iB)$/)??[];return t*1024**ls.indexOf(n)}function pa(e,t){if(e.length<=t)return e;let n=Math.floor(t/2),o=Jo(e,e.length-n);return`${e.slice(0,Jo(e,n))}\u2026${e.slice(o)}`}function Jo(e,t){return e.codePointAt(t-1)>65535?t-1:t}var ha=function(e,t,n,o){var l;t[0]=0;for(var r=1;r<t.length;r++){var s=t[r++],a=t[r]?(t[0]|=s?1:2,n[t[r++]]):t[++r];s===3?o[0]=a:s===4?o[1]=Object.assign(o[1]||{},a):s===5?(o[1]=o[1]||{})[t[++r]]=a:s===6?o[1][t[++r]]+=a+"":s?(l=e.apply(a,ha(e,a,n,["",null])),o.push(l),a[0]?t[0]|=2:(t[r-2]=0,t[r]=l)):o.push(a)}return o},ma=new Map;function $a(e){var t=ma.get(this);return t||(t=new Map,ma.set(this,t)),(t=ha(this,t.get(e)||(t.set(e,t=(function(n){for(var o,l,r=1,s="",a="",u=[0],d=function(_){r===1&&(_||(s=s.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?u.push(0,_,s):r===3&&(_||s)?(u.push(3,_,s),r=2):r===2&&s==="..."&&_?u.push(4,_,0):r===2&&s&&!_?u.push(5,0,!0,s):r>=5&&((s||!_&&r===5)&&(u.push(r,0,s,l),r=6),_&&(u.push(r,_,0,l),r=6)),s=""},h=0;h<n.length;h++){h&&(r===1&&d(),d(h));for(var g=0;g<n[h].length;g++)o=n[h][g],r===1?o==="<"?(d(),u=[u],r=3):s+=o:r===4?s==="--"&&o===">"?(r=1,s=""):s=o+s[0]:a?o===a?a="":s+=o:o==='"'||o==="'"?a=o:o===">"?(d(),r=1):r&&(o==="="?(r=5,l=s,s=""):o==="/"&&(r<5||n[h][g+1]===">")?(d(),r===3&&(u=u[0]),r=u,(u=u[0]).push(2,0,r),r=0):o===" "||o==="	"||o===`
`||o==="\r"?(d(),r=2):s+=o),r===3&&s==="!--"&&(r=4,u=u[0])}return d(),u})(e)),t),arguments,[])).length>1?t:t[0]}var f=$a.bind(Fi);var ga=2e3,Kn=5e3,Df=6e3,Nf=3,Il=new Set;function $n(){Il.forEach(e=>e.restart())}document.addEventListener("visibilitychange",()=>{document.hidden||Il.forEach(e=>e.wake())});function Re(e,{intervalMs:t=ga,load:n,keepsData:o}={}){let[l,r]=Y({}),s=dt();return s.current=n??(a=>Ht(e,a)),ft(()=>{if(!e)return;let a=new rs((u,d)=>s.current(u,d),t,u=>r(d=>({...d.address===e||o?d:{},...u,address:e})));return Il.add(a),a.restart(),()=>{Il.delete(a),a.stop()}},[e,t]),l.address===e||o?l:{}}function _a({data:e,error:t,staleAt:n}){return!!e&&!t&&Date.now()<n}function Hl(){let[,e]=Y();ft(()=>{let t=()=>document.hidden||e(Date.now()),n=setInterval(t,1e3);return document.addEventListener("visibilitychange",t),()=>{clearInterval(n),document.removeEventListener("visibilitychange",t)}},[])}var rs=class{#t;#n;#o;#e=!1;constructor(t,n,o){Object.assign(this,{load:t,intervalMs:n,onChange:o})}stop(){clearTimeout(this.#t),this.#n?.abort()}wake(){this.#e&&this.restart()}async restart(){this.stop();let{signal:t}=this.#n=new AbortController,n=Date.now();this.#e=!1;try{let o=await this.load(t,this.#o);t.aborted||this.#r(o,Date.now()-n)}catch(o){t.aborted||this.#s(o)}}#r(t,n){let o=Math.max(this.intervalMs,n*Nf),l=Date.now();this.#o=t,this.onChange({data:t,error:null,updatedAt:l,staleAt:l+o+Df}),this.intervalMs&&this.#l(o)}#s(t){this.onChange({error:t}),(this.intervalMs||t.isTemporary)&&this.#l(ga)}#l(t){this.#t=setTimeout(()=>{this.#e=document.hidden,this.#e||this.restart()},t)}};var se={overview:"#/",groups:(e={})=>Tt("#/dead-letters",e),list:e=>Tt("#/dead-letters/list",e),deadLetter:(e,t)=>Tt(kt`#/dead-letters/${e}`,t),handlers:"#/handlers",handler:e=>`#/handlers/${e.split("/").map(encodeURIComponent).join("/")}`};function va(){let[e,t]=Y(location.hash);et(()=>{let r=()=>t(location.hash);return addEventListener("hashchange",r),()=>removeEventListener("hashchange",r)},[]);let[,n,o]=e.match(/^#?\/?([^?]*)\??(.*)$/s),l=n.split("/").filter(Boolean).map(wa);return{path:n,segments:l,query:new URLSearchParams(o)}}function ss(){if(!location.hash.startsWith("#code="))return null;let e=wa(location.hash.slice(6));return history.replaceState(null,"",se.overview),e}function wa(e){try{return decodeURIComponent(e)}catch{return e}}var Fl=/((?:(?![ \n\t])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/u,Rf=/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;function ya(e){return Array.from(e,t=>`\\u{${t.codePointAt(0).toString(16)}}`).join("")}function Qo(e){return new TextEncoder().encode(e)}function ba(e){if(e.body_base64==null)return Qo(e.body??"");let t=atob(e.body_base64);return new Uint8Array(t.length).map((n,o)=>t.charCodeAt(o))}function Sa(e){return btoa(Array.from(e,t=>String.fromCharCode(t)).join(""))}function is(e){return e.toString(16).padStart(2,"0")}function xa(e,t,n){let o=r=>r>=32&&r<127?String.fromCharCode(r):".",l=[];for(let r=t;r<Math.min(n,e.length);r+=16){let s=Array.from(e.subarray(r,r+16)),a=s.map(is).join(" ").padEnd(48);l.push(`${r.toString(16).padStart(8,"0")}  ${a} ${s.map(o).join("")}`)}return l.join(`
`)}function Zo(e){try{return JSON.parse(e),!0}catch{return!1}}function ka(e){let t=0,n=o=>`
${"  ".repeat(Math.min(t+=o,16))}`;return e.replace(Rf,o=>o==="{"||o==="["?o+n(1):o==="}"||o==="]"?n(-1)+o:o===","?o+n(0):o===":"?": ":o.trim())}function Bl(e,t){let n=URL.createObjectURL(new Blob(t,{type:"application/octet-stream"}));Object.assign(document.createElement("a"),{href:n,download:e}).click(),setTimeout(()=>URL.revokeObjectURL(n),6e4)}var Of={ok:"M6 10.3l2.8 2.7L14 7.5",error:"M10 5.5v5.2M10 14.2v.1",warning:"M10 5.5v5.2M10 14.2v.1",info:"M10 9.3v5.2M10 5.8v.1",unknown:"M6 10h.1M10 10h.1M14 10h.1"};function H({value:e,max:t=4e3}){let n=pa(e,t).split(Fl),o=l=>f`<span class="escape">${ya(l)}</span>`;return f`<bdi dir="ltr">${n.map((l,r)=>r%2?o(l):l)}</bdi>`}function En({level:e}){return f`<svg class="icon ${e}" viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r="10" />
    <path d=${Of[e]} />
  </svg>`}function sn({level:e="unknown",children:t}){return f`<span class="badge ${e}">${t}</span>`}function Yt({value:e}){return e==null?f`<span class="muted" title="Unknown">–</span>`:f`<span class=${e===0?"muted":""}>${V(e)}</span>`}function pt({value:e}){let t=Date.parse(e),n=Number.isNaN(t)?e:fa(t);return f`<time datetime=${e} title=${e}>${n}</time>`}function tt({digest:e}){return f`<code title=${e}><${H} value=${Yn(e)} /></code>`}function an({name:e}){return f`<a href=${se.handler(e)}><${H} value=${e} max=${140} /></a>`}function Z({kind:e="",needs:t,isDisabled:n,onClick:o,label:l,hint:r,type:s="button",children:a}){let u=ns(t),d=!!(u||n);return f`<button
    type=${s}
    class="button ${e}"
    aria-label=${l}
    aria-disabled=${d?"true":void 0}
    title=${u?`This ${u}.`:r}
    onClick=${h=>d?h.preventDefault():o?.()}
  >${a}</button>`}function cn({needs:e,action:t}){let n=ns(e);return n&&f`<p class="note">${t} ${n}.</p>`}function ot({text:e}){let[t,n]=Y(!1),o=()=>navigator.clipboard.writeText(e).then(()=>n(!0),()=>{});return ft(()=>n(!1),[e]),f`<div class="command">
    <code>${e}</code>
    ${navigator.clipboard&&f`<${Z} kind="quiet small" onClick=${o}>${t?"Copied":"Copy"}<//>`}
  </div>`}function Se({level:e="info",action:t,children:n}){return f`<div class="notice ${e}" role=${e==="error"?"alert":void 0}>
    <${En} level=${e} />
    <div class="grow">${n}</div>
    ${t}
  </div>`}function Pe({error:e,title:t}){if(!e)return null;let n=t?`${t}: ${e.message}`:Bt(e.message);return f`<${Se} level="error"><${H} value=${n} /><//>`}function Be({title:e,children:t}){return f`<div class="empty">
    <strong>${e}</strong>${t&&f`<p>${t}</p>`}
  </div>`}function vt({result:{data:e,error:t},what:n,children:o}){let l=e&&t?.status===0?null:t;return f`
    <${Pe} error=${l} title="Can't ${e?"update":"load"} ${n}" />
    ${e?o(e):!t&&f`<p class="empty loading">Loading ${n}…</p>`}
  `}function Ct({title:e,heading:t=e,parents:n=[],subtitle:o,children:l}){return Xo(e),f`<div class="page-header">
    <div class="grow">
      ${n.length>0&&f`<nav class="breadcrumbs" aria-label="Breadcrumbs">
          ${n.map(([r,s])=>f`<a href=${s}>${r}</a>`)}
        </nav>`}
      <h1 tabindex="-1">${t}</h1>
      ${o&&f`<p class="subtitle">${o}</p>`}
    </div>
    <div class="actions">${l}</div>
  </div>`}function Xo(e){ft(()=>{document.title=`${e} \xB7 Pumphouse`},[e])}function De({title:e,tools:t,children:n}){return f`<section class="card" aria-label=${e}>
    <div class="card-header">
      <h2>${e}</h2>
      <div class="actions">${t}</div>
    </div>
    ${n}
  </section>`}function Jn({rows:e,kind:t="facts"}){let n=r=>typeof r=="string"?f`<${H} value=${r} />`:r,o=([r,s])=>f`<div><dt>${n(r)}</dt><dd>${n(s)}</dd></div>`,l=e.filter(([,r])=>r!=null&&r!==!1);return f`<dl class=${t}>
    ${l.map(o)}
  </dl>`}function Mn({label:e,value:t,onInput:n}){return f`<input
    type="search"
    aria-label=${e}
    placeholder=${e}
    value=${t}
    onInput=${o=>n(o.target.value)}
  />`}var If=["group","handler","subscription","reason","text","since","missing"],el=new Map([["1h",{label:"Last hour",hours:1}],["24h",{label:"Last 24 hours",hours:24}],["7d",{label:"Last 7 days",hours:168}]]);function Ta(e){let t=Object.fromEntries(If.filter(n=>e.get(n)).map(n=>[n,e.get(n)]));return el.has(t.since)||delete t.since,t.missing==="true"?t.missing=!0:delete t.missing,t}function Vl(e){if(!e.since)return e;let t=new Date(Date.now()-el.get(e.since).hours*36e5);return{...e,since:t.toISOString()}}function lt(e,t={},n=[]){let o=Object.entries(t).filter(([,a])=>a).map(Hf),l=n.map(Ca),s=n.some(a=>a.startsWith("-"))?[...o,"--",...l]:[...l,...o];return["pumphouse",e,...s].join(" ")}function Ul(e,{ids:t,...n},o={}){let l=!t&&as(n);return lt(`dead-letters ${e}`,{...n,all:l,...o},t)}function as(e){return Object.keys(e).every(t=>t==="missing")}function Hf([e,t]){if(t===!0)return`--${e}`;let n=String(t);return`--${e}${n.startsWith("-")?"=":" "}${Ca(n)}`}function Ca(e){return/^[\w./:-]+$/.test(e)?e:Fl.test(e)||/[\n\t]/.test(e)?`$'${Array.from(Qo(e),t=>`\\x${is(t)}`).join("")}'`:`'${e.replace(/['\\]/g,"'\\$&'")}'`}var tl=1e5,Ff=500,Bf=2e3,Vf=1e3,Uf=["failed","not-found","not-removed"],Ea=4,zf=512*1024*1024,cs=new Set;function To(){return{selected:0,finished:0,read:0,...{planned:[],failures:[],errors:[],totals:new Map}}}function us(e){return Ft("DELETE",kt`v1/jobs/${e}`)}async function Wl(e,t,n){let o=await Ft("POST",`v1/dead-letters/${e}?wait_ms=0`,{body:t});return fs(o,n)}async function fs(e,t){let n={...To(),jobId:e.id},o=!1;for(;e.results&&Wf(n,e),!e.done;){t.onProgress({...n}),t.cancel.aborted&&!o&&(await zl(()=>us(e.id),n,t),o=!0),t.leave.throwIfAborted();let l=Tt(kt`v1/jobs/${e.id}`,{wait_ms:Ff,after:e.next});e=await zl(()=>Ht(l),n,t)}return t.leave.aborted||cs.add(e.id),n}async function Ma(e,t){let n=To(),o=new Map,l="";for(;l!=null&&n.planned.length<=tl;){t.leave.throwIfAborted();let r=Tt("v1/dead-letters",{...e,limit:Vf,after:l}),s=await zl(()=>Ht(r),n,t);Object.entries(s.withheld).forEach(([a,u])=>o.set(a,u));for(let{id:a}of s.entries.filter(u=>!o.has(u.id)))jl(n,{id:a,result:"planned",detail:"to save it in a file"});t.onProgress({...n}),l=s.next}return o.forEach((r,s)=>jl(n,{id:s,result:"failed",detail:r})),n}async function ds(e,t){let n={...To(),selected:e.length},o=[],l=0;for(let r=0;r<e.length&&l<zf;r+=Ea){let s=e.slice(r,r+Ea),a=await Promise.all(s.map(u=>jf(u,n,t)));if(t.cancel.aborted)return{...To(),isCancelled:!0};for(let{line:u,...d}of a)jl(n,d),u&&o.push(u),l+=u?.length??0;t.onProgress({...n})}return n.finished<e.length&&(n.errors=[`the file is full at ${Cn(l)}; use the command to save all`]),o.length>0&&Bl("dead-letters.json",o),n}async function jf(e,t,n){try{let o=()=>Ht(kt`v1/dead-letters/${e}`),{message:l}=await zl(o,t,{...n,leave:n.cancel});return{id:e,result:"saved",line:`${JSON.stringify(l)}
`}}catch(o){return{id:e,result:o.status===404?"not-found":"failed",detail:o.message}}}async function zl(e,t,n){for(;;)try{return await e()}catch(o){if(!o.isTemporary||n.leave.aborted)throw o;n.onProgress({...t,interruption:o.message}),await new Promise(l=>setTimeout(l,Bf))}}function Wf(e,t){t.results.forEach(s=>jl(e,s));let{selected:n,finished:o,read:l,errors:r}=t;Object.assign(e,{selected:n,finished:o,read:l,errors:r}),Object.assign(e,{waitingFor:t.waiting_for,isCancelled:t.cancelled})}function jl(e,t){e.finished+=1,e.totals.set(t.result,(e.totals.get(t.result)??0)+1),t.result==="planned"&&e.planned.push(t),Uf.includes(t.result)&&e.failures.push(t)}function Qn({title:e,onClose:t,children:n}){let o=dt();return et(()=>{let l=document.activeElement;return o.current.showModal(),qn(),()=>queueMicrotask(()=>l.isConnected?l.focus():qn())},[]),f`<dialog ref=${o} aria-labelledby="dialog-title" onClose=${t}>
    <h2 id="dialog-title" tabindex="-1">${e}</h2>
    ${n}
  </dialog>`}var Gf=256*1024,Aa=16*1024*1024;function La({action:{message:e,needsTarget:t},status:n,onSubmit:o,onClose:l}){let[r,s]=Y(null);async function a(u){u.preventDefault();let{body:d,to:h}=u.target.elements;try{o({to:h?.value||void 0,body_base64:d&&Sa(await Yf(d))})}catch(g){s(g)}}return f`<form class="stack" onSubmit=${a}>
    ${e&&f`<${qf} original=${e.body} />`}
    ${t&&f`<label class="field">
        Subscription for dead letters that name none
        <select name="to">
          <option value="">Leave them out</option>
          ${n.subscriptions.map(({name:u})=>f`<option value=${u}>${u}</option>`)}
        </select>
      </label>`}
    <${Pe} error=${r} />
    <div class="dialog-actions">
      <${Z} onClick=${l}>Cancel<//>
      <${Z} type="submit" kind="primary">Preview<//>
    </div>
  </form>`}function qf({original:e}){let[t,n]=Y(e);if(e==null||e.length>Gf||e.includes("\r"))return f`
      <p>
        This body is binary, is large, or has carriage returns, so the page can't edit it exactly.
        Download it, correct it, and choose the file.
      </p>
      <label class="field">Corrected body<input name="body" type="file" required /></label>
    `;let o=Zo(e)&&!Zo(t);return f`
    <label class="field" for="corrected-body">Corrected body</label>
    <textarea
      id="corrected-body"
      name="body"
      rows="10"
      spellcheck=${!1}
      value=${t}
      onInput=${l=>n(l.target.value)}
    />
    <p class="note" role="status">
      ${o?"The original was valid JSON, but this isn't.":"The headers stay the same."}
    </p>
  `}async function Yf(e){if(!e.files)return Qo(e.value);let[t]=e.files;if(t.size>Aa)throw new Error(`the file is larger than ${Cn(Aa)}`);return new Uint8Array(await t.arrayBuffer())}function rt({label:e,columns:t,rows:n,rowKey:o}){let l=({title:s,kind:a=""})=>f`<th scope="col" class=${a}>
      <span class=${a.includes("control")?"visually-hidden":""}>${s}</span>
    </th>`,r=s=>t.map(({title:a,kind:u,cell:d})=>f`<td class=${u} data-title=${a}>${d(s)}</td>`);return f`<table aria-label=${e}>
    <thead><tr>${t.map(l)}</tr></thead>
    <tbody>${n.map(s=>f`<tr key=${o(s)}>${r(s)}</tr>`)}</tbody>
  </table>`}function Kt(e,t,n=25){let[o,l]=Y(0),r=Math.max(0,Math.ceil(e.length/n)-1),s=Math.min(o,r),a=s*n,u=e.slice(a,a+n),d=f`<${nl}
    label=${t}
    text="${V(a+1)}–${V(a+u.length)} of ${V(e.length)}"
    onPrevious=${s>0&&(()=>l(s-1))}
    onNext=${s<r&&(()=>l(s+1))}
  />`;return{rows:u,pager:d,reset:()=>l(0)}}function Gl(e,t,n){let[o,l]=Y(""),r=o.trim().toLowerCase(),s=e.filter(g=>n(g).some(_=>_.toLowerCase().includes(r))),{rows:a,pager:u,reset:d}=Kt(s,t),h=g=>{l(g),d()};return{rows:a,pager:u,search:{label:`Search ${t}`,value:o,onInput:h}}}function nl({label:e,text:t,onPrevious:n,onNext:o}){return!n&&!o?null:f`<nav class="pager" aria-label="Pages of ${e}">
    <span class="grow muted">${t}</span>
    <${Z} kind="small" isDisabled=${!n} onClick=${n}>Previous<//>
    <${Z} kind="small" isDisabled=${!o} onClick=${o}>Next<//>
  </nav>`}var Kf=5;function ql({label:e,progress:t}){let{selected:n,finished:o,read:l,waitingFor:r,failures:s,interruption:a}=t,u=[n>0&&`${V(o)} of ${V(n)} done`,n===0&&o>0&&`${V(o)} found`,s.length>0&&Me(s.length,"failure"),l>0&&`${V(l)} received from the broker`,r&&`waiting for ${r}`];return f`<div class="stack tight">
    <p class="lead" role="status">${e}…</p>
    <${ps} label=${e} finished=${o} selected=${n} />
    <p class="muted"><${H} value=${u.filter(Boolean).join(" \xB7 ")||"Starting"} /></p>
    ${a&&f`<${Se} level="warning">
        <${H} value="Connection lost: ${a}. The page keeps trying." />
      <//>`}
  </div>`}function ps({label:e,finished:t,selected:n}){return n===0?f`<progress key="unknown" aria-label=${e} />`:f`<progress aria-label=${e} max=${n} value=${t} />`}function ms({task:{progress:e,error:t,continues:n},name:o}){let{totals:l,failures:r,errors:s,isCancelled:a,read:u}=e,d=Array.from(l,([C,k])=>`${V(k)} ${C}`),h=o==="scan"?`${Fe(u)} read`:"nothing was done",g=d.join(", ")||h;if(t){let C=n&&(t.status===0||t.status>=500||e.jobId);return f`
      <${Pe}
        error=${t}
        title=${C?"The result is unknown":"The host refused it"}
      />
      ${d.length>0&&f`<p>Until then: ${g}.</p>`}
      ${C&&f`<p>The job may still run. It is safe to repeat the action.</p>`}
      <${ol} progress=${e} />
    `}let _=r.length>0||s.length>0;return f`
    <p class="lead" role="status"><${En} level=${a?"warning":_?"error":"ok"} />${a?"Cancelled":_?"Ended with problems":"Done"}: ${g}</p>
    <${ol} progress=${e} />
  `}function ol({progress:{errors:e,failures:t},title:n="Failures"}){return f`
    ${e.map(o=>f`<${Se} level="warning"><${H} value=${o} /><//>`)}
    ${t.length>0&&f`<h3>${n} (${V(t.length)})</h3>
      <${hs} label="failures" reports=${t} />`}
  `}function hs({label:e,reports:t}){let{rows:n,pager:o}=Kt(t,e,Kf),l=({result:r,detail:s})=>`${r}${r==="planned"?"":":"} ${s}`;return f`<div class="reports">
    <ul aria-label=${e}>
      ${n.map(r=>f`<li>
          <code><${H} value=${r.id} /></code>
          <span><${H} value=${l(r)} max=${600} /></span>
        </li>`)}
    </ul>
    ${o}
  </div>`}var Jf=1e6,$s={redrive:{title:"Redrive dead letters",verb:"redrive",effect:"Each goes back to its handler, and is removed once the handler has confirmed it."},correct:{title:"Correct and redrive",verb:"redrive",effect:"The handler gets the corrected body. After an ack, the dead letter is removed."},discard:{title:"Discard dead letters",verb:"discard",effect:"Discarding removes them permanently. You can't undo it."},save:{title:"Save dead letters",verb:"save",effect:"They stay where they are. The file has one message a line, like the output of the command."},scan:{title:"Scan the destinations"}};function Pa({action:e,status:t,onClose:n}){let o=e.name==="correct"||e.name==="redrive"&&e.needsTarget,[l,r]=Y(o?null:{}),s=()=>{n(),$n()},a=f`<${La}
    action=${e}
    status=${t}
    onSubmit=${r}
    onClose=${s}
  />`;return e.jobId||e.name==="scan"?a=f`<${Qf} action=${e} onClose=${s} />`:l&&(a=f`<${Zf} action=${e} options=${l} onClose=${s} />`),f`<${Qn} title=${$s[e.name].title} onClose=${s}>${a}<//>`}function Yl(){let[e,t]=Y(null),n=dt();ft(()=>()=>n.current?.abort(),[]);async function o(l,{continues:r=!1}={}){let s=new AbortController;n.current=new AbortController;let{signal:a}=n.current;r||(a.onabort=()=>s.abort());let u=h=>a.aborted||t(g=>({...g,...h})),d=()=>{s.abort(),u({isCancelling:!0})};t({progress:To(),continues:r,onCancel:d});try{u({progress:await l({onProgress:g=>u({progress:g}),cancel:s.signal,leave:a}),isDone:!0})}catch(h){u({error:h,isDone:!0})}r&&$n()}return[e,o]}function Qf({action:{name:e,jobId:t},onClose:n}){let[o,l]=Yl();et(()=>{l(a=>t?fs({id:t},a):Wl("scan",{},a),{continues:!0})},[]);let r=e==="scan"&&lt("dead-letters",{scan:!0});return o&&f`<${Da} task=${o} name=${e} equivalent=${r} onClose=${n} />`}function Zf({action:{name:e,filter:t},options:n,onClose:o}){let[l,r]=Yl(),[s,a]=Yl(),[u,d]=Y(""),{verb:h}=$s[e];et(()=>{let y={filter:t,all:as(t),dry_run:!0,...n};r(C=>h==="save"?Ma(t,C):Wl(h,y,C))},[]);function g(y){if(h==="save")return a(k=>ds(y,k));let C={filter:{...t,ids:y},...n,...u&&{rate:Number(u)}};a(k=>Wl(h,C,k),{continues:!0})}let _=Ul(h==="save"?"export":h,t,{to:n.to,rate:u&&Number(u),"with-body":e==="correct"&&"corrected.json"}),$={name:e,equivalent:_,onClose:o};return s?f`<${Da} task=${s} ...${$} />`:l?.isDone&&!l.error&&!l.progress.isCancelled?f`<${Xf}
      progress=${l.progress}
      rate=${u}
      onRate=${d}
      onConfirm=${g}
      ...${$}
    />`:f`
    <${Pe} error=${l?.error} title="The preview failed" />
    ${l?.progress.isCancelled&&f`<${Se}>The preview was cancelled.<//>`}
    ${l&&!l.isDone&&f`<${ql} label="Preparing the preview" progress=${l.progress} />`}
    <p class="muted">Nothing changes until you confirm.</p>
    <div class="dialog-actions"><${Z} onClick=${o}>Cancel<//></div>
  `}function Xf({name:e,progress:t,equivalent:n,rate:o,onRate:l,onConfirm:r,onClose:s}){let[a,u]=Yl(),{verb:d,effect:h}=$s[e],g=t.planned.slice(0,tl),_=g.map(k=>k.id),$=a&&!a.isDone;if(_.length===0)return f`
      <p class="lead" role="status">There is nothing to ${d}.</p>
      <${ol} progress=${t} />
      <div class="dialog-actions"><${Z} onClick=${s}>Close<//></div>
    `;let y=k=>{k.preventDefault(),r(_)},C=()=>u(k=>ds(_,k));return f`<form class="stack" onSubmit=${y}>
    <div role="status">
      <p class="lead">This will ${d} ${Fe(_.length)}.</p>
      <p class="muted">${h}</p>
    </div>
    ${t.planned.length>tl&&f`<${Se}>More match. One action takes ${V(tl)}; repeat it for the rest.<//>`}
    <${hs} label="planned dead letters" reports=${g} />
    <${ol} progress=${t} title="Left out" />
    ${e==="redrive"&&_.length>1&&f`<${ed} rate=${o} onRate=${l} />`}
    ${$&&f`<${ql} label="Saving" progress=${a.progress} />`}
    ${a?.isDone&&f`<${ms} task=${a} name="save" />`}
    <${ot} text=${n} />
    <div class="dialog-actions">
      <${Z} onClick=${s}>Cancel<//>
      ${d==="discard"&&f`<${Z} isDisabled=${$} onClick=${C}>Save a copy<//>`}
      <${Z}
        type="submit"
        kind=${d==="discard"?"primary danger":"primary"}
        isDisabled=${$}
      >
        ${Bt(d)} ${Fe(_.length)}
      <//>
    </div>
  </form>`}function ed({rate:e,onRate:t}){return f`<label class="field inline">
    Maximum rate per second
    <input
      type="number"
      min="1"
      max=${Jf}
      placeholder="No limit"
      value=${e}
      onInput=${n=>t(n.target.value)}
    />
  </label>`}function Da({task:e,name:t,equivalent:n,onClose:o}){let{progress:l,isDone:r,isCancelling:s,continues:a,onCancel:u}=e,d=s?"Finishing the messages in progress":"In progress";return f`
    ${r&&f`<${ms} task=${e} name=${t} />`}
    ${!r&&f`<${ql} label=${d} progress=${l} />`}
    ${!r&&a&&f`<p class="muted">The job continues if you close this dialog or the tab.</p>`}
    ${n&&f`<${ot} text=${n} />`}
    <div class="dialog-actions">
      ${!r&&f`<${Z} isDisabled=${s} onClick=${u}>
          ${a?"Cancel job":"Cancel"}
        <//>`}
      ${(r||a)&&f`<${Z} onClick=${o}>Close<//>`}
    </div>
  `}var td=["unacceptable","delivery-error","none"],nd=300,Na=3;function ll(e,t,n={}){let o=r=>Tt(e,{...r,...n}),l=r=>Ht(o(Vl(t)),r);return Re(o(t),{intervalMs:Kn,load:l})}function Kl({filter:e,link:t,status:n}){let o=d=>location.replace(t({...e,...d})),[l,r]=Y(e.text??"");ft(()=>r(e.text??""),[e.text]),ft(()=>{if(l===(e.text??""))return;let d=setTimeout(()=>o({text:l}),nd);return()=>clearTimeout(d)},[l,t(e)]);let s=(d,h)=>[...new Set([...h,e[d]])].filter(Boolean),a=(d,h,g,_,$=y=>y)=>f`<select
      aria-label=${h}
      value=${e[d]??""}
      onChange=${y=>o({[d]:y.target.value})}
    >
      <option value="">${g}</option>
      ${s(d,_).map(y=>f`<option value=${y}>${$(y)}</option>`)}
    </select>`,u=(d,h)=>e[d]&&f`<a class="chip" href=${t({...e,[d]:null})} title="Remove this filter">
      <${H} value=${h} max=${80} /><span aria-hidden="true">×</span>
    </a>`;return f`<div class="filters" role="search" aria-label="Dead letters">
    <${Mn} label="Search errors" value=${l} onInput=${r} />
    ${a("subscription","Subscription","All subscriptions",n.subscriptions.map(d=>d.name))}
    ${a("reason","Reason","Any reason",td)}
    ${a("since","Time of rejection","Any time",el.keys(),od)}
    ${u("group",`Group ${e.group}`)}
    ${u("handler",`Handler ${e.handler}`)}
    ${u("missing","Only in the index")}
  </div>`}function Zn({scope:e="",selection:t,onAction:n}){let o=(l,r,s)=>f`<${Z} kind=${r} needs=${s} onClick=${()=>n({name:l,...t})}>
      ${`${Bt(l)} ${e}`.trim()}
    <//>`;return[o("save"),o("discard","danger","operate"),o("redrive","primary","operate")]}function Oa({destinations:e}){return e.every(t=>!t.is_configured||t.depth===t.indexed)}function Jl({summary:e,filter:t,onAction:n}){if(!e)return null;if(t.missing)return f`<${Se}>
      Only the index still has these copies. The broker has dropped the messages, or another host
      or program has removed them, maybe after a redrive.
    <//>`;let o=e.destinations.filter(u=>u.is_configured&&u.depth!==u.indexed),l=e.destinations.filter(u=>u.missing>0),r=o.some(u=>u.depth>u.indexed)?"warning":"info",s=f`<${Z}
    kind="small"
    needs="operate"
    onClick=${()=>n({name:"scan"})}
  >
    Scan
  <//>`,a=f`<a class="button small" href=${se.groups({missing:!0})}>
    Show copies
  </a>`;return f`
    ${o.length>0&&f`<${Se} level=${r} action=${s}>
        <strong>This list may be incomplete.</strong> A scan reads the destinations.
        <${Ra} destinations=${o} describe=${ld} />
      <//>`}
    ${l.length>0&&f`<${Se} action=${a}>
        <strong>The index has copies that aren't in this list.</strong>
        <${Ra} destinations=${l} describe=${rd} />
      <//>`}
  `}function Ra({destinations:e,describe:t}){let n=l=>f`<p><${H} value=${t(l)} /></p>`,o=e.length-Na;return f`
    ${e.slice(0,Na).map(n)}
    ${o>0&&f`<p>and ${V(o)} more</p>`}
  `}function od(e){return el.get(e).label}function ld({name:e,depth:t,indexed:n}){return t==null?`${e} didn't report its number of dead letters.`:`${e} has ${Fe(t)}, but the host knows ${V(n)}.`}function rd({name:e,missing:t,is_configured:n}){return n?`${e} no longer delivers ${Fe(t)}.`:`${e} had ${Fe(t)}, but this host's configuration doesn't name it.`}var Ql=16*1024,sd=1024*1024,id=["originalTopic","originalMessageType","originalMessageId","originalTimestamp","rejectionReason","rejectionMessage","rejectionTimestamp","rejectedBy","deliveryCount","redriveCount","firstRejection"];function Ia({id:e,filter:t,jobs:n,onAction:o}){let l=/^[\da-f-]+$/.test(e),r=Re(l?kt`v1/dead-letters/${e}`:null,{intervalMs:null}),s=!l||r.error?.status===404,a=!s&&r.data,u=[["Dead letters",se.groups()]];Object.keys(t).length>0&&u.push([t.group?"Group":"List",se.list(t)]);let d=f`Dead letter <code><${H} value=${e} max=${64} /></code>`;return f`
    <${Ct} title="Dead letter" heading=${d} parents=${u}>
      ${a&&f`<${ad} letter=${a} isMissing=${t.missing} onAction=${o} />`}
    <//>
    <${cn} needs="operate" action="Correcting, redriving and discarding" />
    ${n}
    ${s?f`<div class="card">
            <${Be} title="The host doesn't know this dead letter">
              ${"It may have been redriven or discarded. "}
              <a href=${u.at(-1)[1]}>Show the others</a>
            <//>
          </div>`:f`<${vt} result=${r} what="the dead letter">
            ${h=>f`<${cd} ...${h} />`}
          <//>`}
  `}function ad({letter:{entry:e,message:t},isMissing:n,onAction:o}){let r={filter:{ids:[e.id],...n&&{missing:!0}},needsTarget:!e.subscription};return f`
    <${Z} needs="operate" onClick=${()=>o({name:"correct",message:t,...r})}>Correct<//>
    <${Zn} selection=${r} onAction=${o} />
  `}function cd({entry:e,message:t}){let n=[["Error",e.error||"The message has no error text."],["Error of the last redrive",e.redrive_error],["First error",e.first_error]],o=([l,r])=>r&&f`<${De} title=${l}>
      <pre class="error-text"><${H} value=${r} max=${Ql} /></pre>
    <//>`;return f`<div class="columns">
    <div class="stack">
      ${n.map(o)}
      <${dd} id=${e.id} message=${t} />
      <${fd} headers=${t.headers} />
    </div>
    <${ud} entry=${e} message=${t} />
  </div>`}function ud({entry:e,message:t}){let n=[["Subscription",e.subscription],["Handler",e.handler&&f`<${an} name=${e.handler} />`],["Version",e.version&&f`<${tt} digest=${e.version} />`],["Rejected",f`<${pt} value=${e.rejected_at} />`],["Reason",e.reason],["Attempts",e.attempts],["Redrives",e.redrives],["Destination",e.destination],["Moved from",e.moved_from],["Message id",f`<code><${H} value=${e.message_id} /></code>`],["Ordering key",e.ordering_key],["Content type",t.content_type]];return f`<${De} title="Details">
    <${Jn} rows=${n} />
    <div class="card-footer">
      <${ot} text=${Ul("show",{ids:[e.id]})} />
    </div>
  <//>`}function fd({headers:e}){let t=Array.isArray(e)?e:Object.entries(e),{rows:n,pager:o}=Kt(t.filter(([l])=>!id.includes(l)),"headers");return f`<${De} title="Headers">
    ${n.length>0&&f`<${Jn} kind="facts headers" rows=${n} />`}
    ${n.length===0&&f`<p class="empty">The sender set no headers.</p>`}
    ${o}
  <//>`}function dd({id:e,message:t}){let n=mn(()=>ba(t),[t]),o=mn(()=>pd(t,n),[t]),[l,r]=Y(o[0]),s=u=>f`<button type="button" aria-pressed=${u===l} onClick=${()=>r(u)}>
      ${u}
    </button>`,a=f`
    <span class="muted">${Cn(n.length)}</span>
    <div class="segments" role="group" aria-label="Format">${o.map(s)}</div>
    <${Z} kind="small" onClick=${()=>Bl(`${e}.bin`,[n])}>Download<//>
  `;return f`<${De} title="Body" tools=${a}>
    ${n.length>0?f`<${md} key=${l} format=${l} text=${t.body} bytes=${n} />`:f`<p class="empty">The body is empty.</p>`}
  <//>`}function pd({body:e},t){return e==null?["Hex"]:t.length<=sd&&Zo(e)?["Text","JSON","Hex"]:["Text","Hex"]}function md({format:e,text:t,bytes:n}){let[o,l]=Y(0),r=mn(()=>e==="Hex"?n:e==="JSON"?ka(t):t,[n]),s=Math.ceil(r.length/Ql),[a,u]=[o*Ql,(o+1)*Ql],d=e==="Hex"?xa(n,a,u):r.slice(Jo(r,a),Jo(r,u));return f`
    <pre
      class="body ${e.toLowerCase()}"
      tabindex="0"
      role="group"
      aria-label="Content of the body"
    >
      <${H} value=${d} max=${1/0} />
    </pre>
    <${nl}
      label="the body"
      text="Part ${V(o+1)} of ${V(s)}"
      onPrevious=${o>0&&(()=>l(o-1))}
      onNext=${o+1<s&&(()=>l(o+1))}
    />
  `}function Ha({filter:e,status:t,jobs:n,onAction:o}){let l=ll("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a={filter:e,needsTarget:s.some(u=>!u.handler)};return f`
    <${Ct} title="Dead letters">
      ${r>0&&f`<${Zn} scope="all" selection=${a} onAction=${o} />`}
    <//>
    <${cn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Jl} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="Groups">
      <${Kl} filter=${e} link=${se.groups} status=${t} />
      <${vt} result=${l} what="the dead letters">
        ${u=>f`<${hd} summary=${u} filter=${e} />`}
      <//>
    </section>
  `}function hd({summary:e,filter:t}){let{groups:n,total:o}=e,{rows:l,pager:r}=Kt(n,"groups"),s=o-_t(n.map(d=>d.count));return o===0?f`<${gs} summary=${e} filter=${t} />`:f`
    <${rt} label="Groups" columns=${[{title:"Cause",kind:"main long",cell:d=>f`<a href=${se.list({...t,group:d.id})}>
      <${H} value=${d.cause||"no error text"} max=${200} />
    </a>`},{title:"Count",kind:"number",cell:d=>f`<${Yt} value=${d.count} />`},{title:"Handler",kind:"name",cell:d=>f`<${Zl} ...${d} />`},{title:"First",cell:d=>f`<${pt} value=${d.first} />`},{title:"Last",cell:d=>f`<${pt} value=${d.last} />`}]} rows=${l} rowKey=${d=>d.id} />
    ${r}
    <p class="card-footer note">
      ${Fe(o)}.
      ${s>0&&` Smaller groups have ${Fe(s)}; a filter shows them.`}
      ${n.some(d=>d.cause.includes("*"))&&" A * stands for the parts that differ."}
      ${" "}<a href=${se.list(t)}>List all</a>
    </p>
  `}function Zl({handler:e,destination:t}){return e?f`<${an} name=${e} />`:f`<span class="muted">unknown, in <${H} value=${t} max=${140} /></span>`}function gs({summary:e,filter:t}){return Object.keys(t).length>0?f`<${Be} title="No dead letter matches">
      <a href=${se.groups()}>Show all groups</a>
    <//>`:!e||!Oa(e)?f`<${Be} title="The host knows no dead letters">There may still be some.<//>`:f`<${Be} title="No dead letters">
    Messages appear here if a handler rejects them, or if they run out of retries.
  <//>`}var Fa=50,$d={title:"Handler",kind:"name",cell:e=>f`<${Zl} ...${e} />`};function Ba({filter:e,status:t,jobs:n,onAction:o}){let l=ll("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a=e.group&&s[0],u={filter:e,needsTarget:s.some($=>!$.handler)},d=e.group?"Group of dead letters":"List of dead letters",h=a?.cause?f`<${H} value=${a.cause} max=${200} />`:d,g=a&&f`${Fe(r)} · <${Zl} ...${a} />`,_=[["Dead letters",se.groups({...e,group:null})]];return f`
    <${Ct} title=${d} heading=${h} parents=${_} subtitle=${g}>
      ${r>0&&f`<${Zn} scope="all" selection=${u} onAction=${o} />`}
    <//>
    <${cn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Jl} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="List">
      <${Kl} filter=${e} link=${se.list} status=${t} />
      <${gd}
        key=${se.list(e)}
        filter=${e}
        summary=${l.data}
        onAction=${o}
      />
    </section>
  `}function gd({filter:e,summary:t,onAction:n}){let[o,l]=Y([]),r=ll("v1/dead-letters",e,{limit:Fa,after:o.at(-1)}),{entries:s=[],next:a}=r.data??{},u=o.length*Fa,d=`${V(u+1)}\u2013${V(u+s.length)}`,h=s.length>0&&t?`${d} of ${V(t.total)}`:"";return f`
    <${vt} result=${r} what="the dead letters">${({entries:_,withheld:$})=>f`
    <${_d} entries=${_} withheld=${$} />
    ${_.length>0?f`<${vd} entries=${_} filter=${e} onAction=${n} />`:o.length>0?f`<p class="empty">The dead letters of this page are gone.</p>`:f`<${gs} summary=${t} filter=${e} />`}
  `}<//>
    <${nl}
      label="dead letters"
      text=${h}
      onPrevious=${o.length>0&&(()=>l(o.slice(0,-1)))}
      onNext=${a&&(()=>l([...o,a]))}
    />
  `}function _d({entries:e,withheld:t}){let n=Object.entries(t).filter(([r])=>e.every(s=>s.id!==r));if(n.length===0)return null;let[[o,l]]=n;return f`<${Se} level="warning">
    <${H} value="This page omits ${Fe(n.length)}, such as ${o}: ${l}" />
  <//>`}function vd({entries:e,filter:t,onAction:n}){let[o,l]=Y([]),r=e.filter($=>o.includes($.id)),s=r.map($=>$.id),a={filter:{...t,ids:s},needsTarget:r.some($=>!$.subscription)},u=s.length===e.length,d=()=>l(u?[]:e.map($=>$.id)),h=$=>l(s.includes($)?s.filter(y=>y!==$):[...s,$]),_=[{title:"Selected",kind:"control check",cell:({id:$})=>f`<input
      type="checkbox"
      aria-label="Select ${$}"
      checked=${s.includes($)}
      onChange=${()=>h($)}
    />`},{title:"Id",kind:"main id",cell:({id:$})=>f`<a href=${se.deadLetter($,t)}><code>${$}</code></a>`},{title:"Rejected",cell:$=>f`<${pt} value=${$.rejected_at} />`},...t.group?[]:[$d],{title:"Redrives",kind:"number",cell:$=>f`<${Yt} value=${$.redrives} />`},{title:"Error",kind:"long",cell:$=>f`<${H} value=${$.error} max=${160} />`}];return f`
    <div class="selection">
      <label class="grow">
        <input
          type="checkbox"
          checked=${u}
          indeterminate=${s.length>0&&!u}
          onChange=${d}
        />
        Select this page
      </label>
      ${s.length>0&&f`<div class="actions">
          <${Zn}
            scope="${s.length} selected"
            selection=${a}
            onAction=${n}
          />
        </div>`}
    </div>
    <${rt}
      label="Dead letters"
      columns=${_}
      rows=${e}
      rowKey=${$=>$.id}
    />
  `}var wd=3;function Va({onAction:e}){let{data:t=[],error:n}=Re("v1/jobs",{load:yd}),o=t.filter(l=>!cs.has(l.id));return f`
    ${n?.status!==0&&f`<${Pe} error=${n} title="Can't load the running jobs" />`}
    ${o.length>0&&f`<${De} title="Jobs">
        <ul class="rows">
          ${o.map(l=>f`<${bd} key=${l.id} job=${l} onAction=${e} />`)}
        </ul>
      <//>`}
  `}async function yd(e,t=[]){let{jobs:n}=await Ht("v1/jobs",e),o=t.filter(l=>!l.dry_run&&n.every(r=>r.id!==l.id));return[...n,...o.slice(0,wd).map(l=>({...l,hasEnded:!0}))]}function bd({job:e,onAction:t}){let[{isCancelling:n,error:o},l]=Y({}),{id:r,operation:s,dry_run:a,started_by:u,selected:d,finished:h,failures:g,hasEnded:_}=e,$=a?`Preview of a ${s}`:Bt(s),y=d>0?`${V(h)} of ${V(d)} done`:"running",C=_?"ended":y+(g>0?`, ${Me(g,"failure")}`:""),k=()=>t({name:s,jobId:r}),A=()=>{l({isCancelling:!0}),us(r).then($n,b=>l({error:b}))};return f`<li>
    <div class="grow stack tight">
      <p><strong>${$}</strong> · ${C}</p>
      ${!_&&f`<${ps} label=${$} finished=${h} selected=${d} />`}
      <p class="note">Started by <${H} value=${u} max=${200} /></p>
      <${Pe} error=${o} title="Can't cancel it" />
    </div>
    <div class="actions">
      ${!a&&f`<${Z} kind="small" needs="operate" onClick=${k}>
          ${_?"Show result":"Show progress"}
        <//>`}
      ${!_&&f`<${Z} kind="small" needs="operate" isDisabled=${n} onClick=${A}>
          Cancel job
        <//>`}
    </div>
  </li>`}function Ua({page:e,query:t,status:n}){let[o,l]=Y(null),r=Ta(t);ft(()=>()=>l(null),[t.toString()]);let s=d=>l({...d,filter:Vl(d.filter??{})}),a=f`<${Va} onAction=${s} />`;return f`
    <${e?e==="list"?Ba:Ia:Ha} id=${e} filter=${r} status=${n} jobs=${a} onAction=${s} />
    ${o&&f`<${Pa} action=${o} status=${n} onClose=${()=>l(null)} />`}
  `}var Ga=100,za=3,ja=3,Wa=15,Sd=100,xd=new Map([["starting","its broker hasn't answered yet"],["held","its handler has asked for a hold"],["probing","nearly every message failed, so the circuit breaker is open"],["stalled","no message was completed for a minute"],["waiting","something that it needs is unavailable"],["draining","it finishes its last messages"]]);function qa(e,t,n){let o=new Map(e.handlers.map(s=>[s.name,s])),l=(s,a)=>(s??[]).flatMap(u=>[...a(u)]);return[...kd(e),...l(e.hosts,s=>Td(s,e)),...l(e.handlers,Cd),...t?Ed(t):[],...l(t?.destinations,Md),...l(e.subscriptions,s=>Ad(s,o.get(s.handler))),...l(e.subscriptions,s=>Ld(s,Xl(n,s.name))),...l(e.subscriptions,s=>Pd(s,Xl(n,s.name),t)),...l(e.unread_queues,Dd)].sort((s,a)=>(a.level==="error")-(s.level==="error"))}function Ya(e){let t=({waiting:l,rejected:r})=>(l>=Ga?l:0)+r;return e.filter(l=>t(l)>0&&Co(l)).sort((l,r)=>t(r)-t(l)).slice(0,Sd).map(l=>l.name).sort()}function Ka(e){return e?.destinations.filter(n=>n.is_configured&&n.depth==null)?.map(n=>n.name)??[]}function Xl(e,t){return e&&Object.hasOwn(e.subscriptions,t)?e.subscriptions[t]:null}function Co(e){return e.healthy&&e.condition==="running"}function vs(e){return["paused","probing"].includes(e.condition)}function ws({digest:e,component:t,compiling:n,problem:o}){return!(e||t||n||o)}function Et(e,t,n,o,l){return{key:`${t} ${n}`,level:e,subject:n,text:o,...l}}function er(e){return{href:se.handler(e),label:"Show handler"}}function _s(e){return{href:e,label:"Show dead letters"}}function*kd({store_problem:e,configuration_problem:t}){e&&(yield Et("error","store","The shared store","is unavailable, so only this host is shown",{detail:e,command:lt("status")})),t&&(yield Et("error","configuration","The configuration file","has errors, and an earlier one is in use",{detail:t,command:lt("check")}))}function*Td(e,{subscriptions:t,handlers:n}){let o={command:lt("status")};if(e.is_silent){let s=`has been silent for ${hn(e.last_seen_seconds)}, and isn't in the totals`;yield Et("error","silent",e.name,s,o)}let l=({about:s})=>t.some(a=>a.name===s&&!a.healthy)||n.some(a=>a.name===s&&a.problem),r=e.problems.filter(s=>!l(s));if(r.length>0){let s=`has ${r.length===1?"a problem":Me(r.length,"problem")}`;yield Et("warning","host",e.name,s,{detail:r[0].text,...o})}}function*Cd({name:e,problem:t,canary_error:n}){let o=er(e);t&&(yield Et("error","handler",e,"has a problem",{detail:t,link:o})),n&&(yield Et("warning","canary",e,"had a canary that was rolled back",{detail:n,link:o}))}function*Ed({groups:e,total:t}){let n=t-_t(e.map(l=>l.count)),o=l=>l.handler??l.destination;for(let l of new Set(e.map(o))){let r=e.filter($=>o($)===l),[{id:s,handler:a,cause:u}]=r,d=(n>0?"at least ":"")+Fe(_t(r.map($=>$.count))),h=r.length===1,g=h?`has ${d}`:`has ${d}, most often`,_=_s(h?se.list({group:s}):se.groups({handler:a}));yield Et("error","dead letters",l,g,{detail:u,link:_})}if(n>0){let l=_s(se.groups());yield Et("error","dead letters","Smaller groups",`have ${Fe(n)}`,{link:l})}}function*Md({name:e,depth:t,indexed:n}){if(t>n){let o=`has ${Fe(t-n)} that the host hasn't read`;yield Et("warning","destination",e,o,{link:_s(se.groups())})}}function*Ad(e,t){if(Co(e))return;let{name:n,condition:o,problem:l,waiting:r,healthy:s}=e,a=o==="running"?"has a problem":`is ${o}`,u=r>0?`, and ${Me(r,"message waits","messages wait")}`:"",d={detail:l??xd.get(o)};vs(e)?d.resume=e:o==="held"&&t&&ws(t)?(d.detail="its handler has no version yet",d.command=lt("deploy",{handler:t.name})):d.link=er(e.handler),yield Et(s?"warning":"error","subscription",n,a+u,d)}function*Ld(e,t){if(!t||!Co(e))return;let{name:n,handler:o,waiting:l}=e,[r,s]=[2,1].map(a=>t.waiting.at(-1-a*za));if(r!==null&&r<s&&s<l&&l-r>=Ga){let a=`${V(r)} about ${2*za} minutes ago`;yield Et("warning","backlog",n,"has a growing backlog",{detail:`${V(l)} messages wait, up from ${a}`,link:er(o)})}}function*Pd({name:e,handler:t},n,o){if(!n||!o||o.groups.some(a=>a.handler===t))return;let r=n.rejected.map((a,u)=>({rejected:a,handled:n.handled[u]})).slice(-Wa).filter(a=>a.rejected+a.handled>0);if(r.slice(-ja).filter(a=>a.rejected>a.handled).length===ja){let a=V(_t(r.map(u=>u.rejected)));yield Et("warning","rejections",e,"has rejected most of its latest messages",{detail:`${a} in the last ${Wa} minutes`,link:er(t)})}}function*Dd({name:e,waiting:t,is_destination:n}){if(!n){let o=`has ${Me(t,"message")}, but no subscription reads this queue`;yield Et("warning","queue",e,o,{command:lt("peek",{},[e])})}}var Nd=[{title:"Handler",kind:"main",cell:({name:e})=>f`<${an} name=${e} />`},{title:"State",cell:e=>f`<${ys} handler=${e} />`},{title:"Version",cell:({digest:e})=>e?f`<${tt} digest=${e} />`:"\u2013"},{title:"Problem or last error",kind:"long",cell:e=>f`<${Od} ...${e} />`}];function Ja({status:{handlers:e}}){let t=s=>s.problem?2:s.canary_error||s.canary?1:0,n=e.toSorted((s,a)=>t(a)-t(s)),{rows:o,pager:l,search:r}=Gl(n,"handlers",s=>[s.name,s.digest]);return f`
    <${Ct} title="Handlers">${e.length>0&&f`<${Mn} ...${r} />`}<//>
    <div class="card">
      ${o.length>0?f`<${rt}
              label="Handlers"
              columns=${Nd}
              rows=${o}
              rowKey=${s=>s.name}
            />`:e.length>0?f`<${Be} title="No handler matches" />`:f`<${Be} title="No handlers">
                The operator adds them to the configuration file.
              <//>`}
      ${l}
    </div>
  `}function ys({handler:e}){let[t,n]=Rd(e);return f`<${sn} level=${t}>${n}<//>`}function Rd(e){return e.problem?["error","has a problem"]:e.compiling?["info","compiling"]:e.canary?["info",`canary at ${e.canary.percent}%`]:e.canary_error?["warning","canary rolled back"]:ws(e)?["warning","no version yet"]:["ok","ready"]}function Od({problem:e,canary_error:t,last_error:n}){let o=e??t;return o?f`<${H} value=${o} max=${200} />`:n?f`<${H} value=${n.detail} max=${200} />
    <div class="secondary"><${pt} value=${n.at} /></div>`:f`<span class="muted">none</span>`}var Id=1e3,Qa=200,Hd=2e3,Fd=5,Bd=[{title:"Error",kind:"main long",cell:e=>f`<${H} value=${e.detail} max=${600} />`},{title:"Fault",cell:e=>f`<${H} value=${e.fault} />`},{title:"Times",kind:"number",cell:e=>f`<${Yt} value=${e.times} />`},{title:"Last",cell:e=>f`<${pt} value=${e.at} />`}];function Za({handler:{name:e,last_error:t}}){let n=`${Tn(e)}/logs`,o=Re(n,{load:(r,s)=>Vd(n,r,s)}),l=Ud(o.data?.lines??[],t);return f`
    ${l.length>0&&f`<${De} title="Last errors">
        <${rt}
          label="Last errors"
          columns=${Bd}
          rows=${l}
          rowKey=${r=>r.detail}
        />
      <//>`}
    <${zd} name=${e} log=${o} />
  `}async function Vd(e,t,n={lines:[],total:0}){let o=await Ht(Tt(e,{after:n.next}),t);if(o.lines.length===0)return{...n,next:o.next};let l=`${Me(o.skipped,"line")} skipped: too many to show`,s=[...o.skipped>0?[{at:o.lines[0].at,level:"warn",text:l}]:[],...o.lines].map((u,d)=>({...u,key:n.total+d}));return{lines:[...n.lines,...s].slice(-Id),next:o.next,total:n.total+s.length}}function Ud(e,t){let n=new Map;for(let{fault:o,text:l,at:r}of e.filter(s=>s.fault))n.set(l,{fault:o,detail:l,at:r,times:(n.get(l)?.times??0)+1});return t&&!(n.get(t.detail)?.times>t.times)&&n.set(t.detail,t),[...n.values()].sort((o,l)=>l.at.localeCompare(o.at)).slice(0,Fd)}function zd({name:e,log:t}){let[n,o]=Y(""),[l,r]=Y(null),a=f`
    <${Mn} label="Search logs" value=${n} onInput=${o} />
    <${Z} kind="small" onClick=${()=>r(l?null:t.data?.lines)}>${l?"Follow":"Stop following"}<//>
  `;return f`<${De} title="Logs" tools=${a}>
    <${vt} result=${t} what="the logs">
      ${({lines:u})=>f`<${jd} lines=${l??u} query=${n} />`}
    <//>
    <div class="card-footer">
      <${ot} text=${lt("logs",{handler:e,follow:!0})} />
    </div>
  <//>`}function jd({lines:e,query:t}){let n=dt(),o=dt(!0),l=mn(()=>{let s=t.toLowerCase(),a=({level:u,text:d,version:h,message_id:g,host:_})=>[u,d,h,g,_].some($=>$?.toLowerCase().includes(s));return e.filter(a).slice(-Qa).map(u=>f`<${Wd} key=${u.key} line=${u} />`)},[e,t]);et(()=>{o.current&&n.current?.scrollTo(0,n.current.scrollHeight)},[l]);let r=({target:s})=>{o.current=s.scrollHeight-s.scrollTop-s.clientHeight<8};return e.length===0?f`<${Be} title="No lines yet">New ones take a second or two.<//>`:l.length===0?f`<${Be} title="No line matches" />`:f`<div
    class="log"
    ref=${n}
    onScroll=${r}
    tabindex="0"
    role="log"
    aria-live="off"
    aria-label="Log lines"
  >
    ${l.length===Qa&&f`<p class="muted">The search also finds earlier lines.</p>`}
    ${l}
  </div>`}function Wd({line:{at:e,level:t,text:n,fault:o,context:l,version:r,message_id:s,host:a,backtrace:u=[]}}){let h=[(o?`handler failed (${o}): `:l?`${l}: `:"")+n,...u.map(_=>`    ${_}`)].join(`
`),g=[a,s&&`message ${s}`].filter(Boolean).join(", ");return f`<div class="line" data-level=${t} title=${g}>
    <${pt} value=${e} />
    <span class="level">${t}</span>
    <span class="muted">${Yn(r??"")}</span>
    <span class="text"><${H} value=${h} max=${Hd} /></span>
  </div>`}var Gd="uplot",qd="u-hz",Yd="u-vt",Kd="u-title",Jd="u-wrap",Qd="u-under",Zd="u-over",Xd="u-axis",to="u-off",ep="u-select",tp="u-cursor-x",np="u-cursor-y",op="u-cursor-pt",lp="u-legend",rp="u-live",sp="u-inline",ip="u-series",ap="u-marker",Xa="u-label",cp="u-value",sl="width",il="height";var ec="bottom",Eo="left",bs="right",Fs="#000",tc=Fs+"0",Ss="mousemove",nc="mousedown",xs="mouseup",oc="mouseenter",lc="mouseleave",rc="dblclick",up="resize",fp="scroll",sc="change",rr="dppxchange",Bs="--",Ro=typeof window<"u",Ms=Ro?document:null,Ao=Ro?window:null,dp=Ro?navigator:null,fe,tr;function As(){let e=devicePixelRatio;fe!=e&&(fe=e,tr&&Ps(sc,tr,As),tr=matchMedia(`(min-resolution: ${fe-.001}dppx) and (max-resolution: ${fe+.001}dppx)`),no(sc,tr,As),Ao.dispatchEvent(new CustomEvent(rr)))}function Mt(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function Ls(e,t){let n=e.classList;n.contains(t)&&n.remove(t)}function xe(e,t,n){e.style[t]=n+"px"}function Jt(e,t,n,o){let l=Ms.createElement(e);return t!=null&&Mt(l,t),n?.insertBefore(l,o),l}function Vt(e,t){return Jt("div",e,t)}var ic=new WeakMap;function un(e,t,n,o,l){let r="translate("+t+"px,"+n+"px)",s=ic.get(e);r!=s&&(e.style.transform=r,ic.set(e,r),t<0||n<0||t>o||n>l?Mt(e,to):Ls(e,to))}var ac=new WeakMap;function cc(e,t,n){let o=t+n,l=ac.get(e);o!=l&&(ac.set(e,o),e.style.background=t,e.style.borderColor=n)}var uc=new WeakMap;function fc(e,t,n,o){let l=t+""+n,r=uc.get(e);l!=r&&(uc.set(e,l),e.style.height=n+"px",e.style.width=t+"px",e.style.marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var Vs={passive:!0},pp={...Vs,capture:!0};function no(e,t,n,o){t.addEventListener(e,n,o?pp:Vs)}function Ps(e,t,n,o){t.removeEventListener(e,n,Vs)}Ro&&As();function Qt(e,t,n,o){let l;n=n||0,o=o||t.length-1;let r=o<=2147483647;for(;o-n>1;)l=r?n+o>>1:At((n+o)/2),t[l]<e?n=l:o=l;return e-t[n]<=t[o]-e?n:o}function Fc(e){return(n,o,l)=>{let r=-1,s=-1;for(let a=o;a<=l;a++)if(e(n[a])){r=a;break}for(let a=l;a>=o;a--)if(e(n[a])){s=a;break}return[r,s]}}var Bc=e=>e!=null,Vc=e=>e!=null&&e>0,ar=Fc(Bc),mp=Fc(Vc);function hp(e,t,n,o=0,l=!1){let r=l?mp:ar,s=l?Vc:Bc;[t,n]=r(e,t,n);let a=e[t],u=e[t];if(t>-1)if(o==1)a=e[t],u=e[n];else if(o==-1)a=e[n],u=e[t];else for(let d=t;d<=n;d++){let h=e[d];s(h)&&(h<a?a=h:h>u&&(u=h))}return[a??ge,u??-ge]}function cr(e,t,n,o){let l=mc(e),r=mc(t);e==t&&(l==-1?(e*=n,t/=n):(e/=n,t*=n));let s=n==10?gn:Uc,a=l==1?At:Ut,u=r==1?Ut:At,d=a(s(Ue(e))),h=u(s(Ue(t))),g=Lo(n,d),_=Lo(n,h);return n==10&&(d<0&&(g=_e(g,-d)),h<0&&(_=_e(_,-h))),o||n==2?(e=g*l,t=_*r):(e=Gc(e,g),t=ur(t,_)),[e,t]}function Us(e,t,n,o){let l=cr(e,t,n,o);return e==0&&(l[0]=0),t==0&&(l[1]=0),l}var zs=.1,dc={mode:3,pad:zs},cl={pad:0,soft:null,mode:0},$p={min:cl,max:cl};function sr(e,t,n,o){return fr(n)?pc(e,t,n):(cl.pad=n,cl.soft=o?0:null,cl.mode=o?3:0,pc(e,t,$p))}function ce(e,t){return e??t}function gp(e,t,n){for(t=ce(t,0),n=ce(n,e.length-1);t<=n;){if(e[t]!=null)return!0;t++}return!1}function pc(e,t,n){let o=n.min,l=n.max,r=ce(o.pad,0),s=ce(l.pad,0),a=ce(o.hard,-ge),u=ce(l.hard,ge),d=ce(o.soft,ge),h=ce(l.soft,-ge),g=ce(o.mode,0),_=ce(l.mode,0),$=t-e,y=gn($),C=mt(Ue(e),Ue(t)),k=gn(C),A=Ue(k-y);($<1e-24||A>10)&&($=0,(e==0||t==0)&&($=1e-24,g==2&&d!=ge&&(r=0),_==2&&h!=-ge&&(s=0)));let b=$||C||1e3,L=gn(b),x=Lo(10,At(L)),Q=b*($==0?e==0?.1:1:r),O=_e(Gc(e-Q,x/10),24),X=e>=d&&(g==1||g==3&&O<=d||g==2&&O>=d)?d:ge,W=mt(a,O<X&&e>=X?X:Zt(X,O)),te=b*($==0?t==0?.1:1:s),j=_e(ur(t+te,x/10),24),M=t<=h&&(_==1||_==3&&j>=h||_==2&&j<=h)?h:-ge,G=Zt(u,j>M&&t<=M?M:mt(M,j));return W==G&&W==0&&(G=100),[W,G]}var _p=new Intl.NumberFormat(Ro?dp.language:"en-US"),js=e=>_p.format(e),Lt=Math,lr=Lt.PI,Ue=Lt.abs,At=Lt.floor,Ve=Lt.round,Ut=Lt.ceil,Zt=Lt.min,mt=Lt.max,Lo=Lt.pow,mc=Lt.sign,gn=Lt.log10,Uc=Lt.log2,vp=(e,t=1)=>Lt.sinh(e)*t,ks=(e,t=1)=>Lt.asinh(e/t),ge=1/0;function hc(e){return(gn((e^e>>31)-(e>>31))|0)+1}function Ds(e,t,n){return Zt(mt(e,t),n)}function zc(e){return typeof e=="function"}function le(e){return zc(e)?e:()=>e}var wp=()=>{},jc=e=>e,Wc=(e,t)=>t,yp=e=>null,$c=e=>!0,gc=(e,t)=>e==t,bp=/\.\d*?(?=9{6,}|0{6,})/gm,oo=e=>{if(Yc(e)||Ln.has(e))return e;let t=`${e}`,n=t.match(bp);if(n==null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[l,r]=t.split("e");return+`${oo(l)}e${r}`}return _e(e,o)};function Xn(e,t){return oo(_e(oo(e/t))*t)}function ur(e,t){return oo(Ut(oo(e/t))*t)}function Gc(e,t){return oo(At(oo(e/t))*t)}function _e(e,t=0){if(Yc(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return Ve(o)/n}var Ln=new Map;function qc(e){return((""+e).split(".")[1]||"").length}function fl(e,t,n,o){let l=[],r=o.map(qc);for(let s=t;s<n;s++){let a=Ue(s),u=_e(Lo(e,s),a);for(let d=0;d<o.length;d++){let h=e==10?+`${o[d]}e${s}`:o[d]*u,g=(s>=0?0:a)+(s>=r[d]?0:r[d]),_=e==10?h:_e(h,g);l.push(_),Ln.set(_,g)}}return l}var ul={},Ws=[],Po=[null,null],An=Array.isArray,Yc=Number.isInteger,Sp=e=>e===void 0;function _c(e){return typeof e=="string"}function fr(e){let t=!1;if(e!=null){let n=e.constructor;t=n==null||n==Object}return t}function xp(e){return e!=null&&typeof e=="object"}var kp=Object.getPrototypeOf(Uint8Array),Kc="__proto__";function Do(e,t=fr){let n;if(An(e)){let o=e.find(l=>l!=null);if(An(o)||t(o)){n=Array(e.length);for(let l=0;l<e.length;l++)n[l]=Do(e[l],t)}else n=e.slice()}else if(e instanceof kp)n=e.slice();else if(t(e)){n={};for(let o in e)o!=Kc&&(n[o]=Do(e[o],t))}else n=e;return n}function Oe(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let l in o)l!=Kc&&(fr(e[l])?Oe(e[l],Do(o[l])):e[l]=Do(o[l]))}return e}var Tp=0,Cp=1,Ep=2;function Mp(e,t,n){for(let o=0,l,r=-1;o<t.length;o++){let s=t[o];if(s>r){for(l=s-1;l>=0&&e[l]==null;)e[l--]=null;for(l=s+1;l<n&&e[l]==null;)e[r=l++]=null}}}function Ap(e,t){if(Dp(e)){let s=e[0].slice();for(let a=1;a<e.length;a++)s.push(...e[a].slice(1));return Np(s[0])||(s=Pp(s)),s}let n=new Set;for(let s=0;s<e.length;s++){let u=e[s][0],d=u.length;for(let h=0;h<d;h++)n.add(u[h])}let o=[Array.from(n).sort((s,a)=>s-a)],l=o[0].length,r=new Map;for(let s=0;s<l;s++)r.set(o[0][s],s);for(let s=0;s<e.length;s++){let a=e[s],u=a[0];for(let d=1;d<a.length;d++){let h=a[d],g=Array(l).fill(void 0),_=t?t[s][d]:Cp,$=[];for(let y=0;y<h.length;y++){let C=h[y],k=r.get(u[y]);C===null?_!=Tp&&(g[k]=C,_==Ep&&$.push(k)):g[k]=C}Mp(g,$,l),o.push(g)}}return o}var Lp=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function Pp(e){let t=e[0],n=t.length,o=Array(n);for(let r=0;r<o.length;r++)o[r]=r;o.sort((r,s)=>t[r]-t[s]);let l=[];for(let r=0;r<e.length;r++){let s=e[r],a=Array(n);for(let u=0;u<n;u++)a[u]=s[o[u]];l.push(a)}return l}function Dp(e){let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let l=e[o][0];if(l.length!=n)return!1;if(l!=t){for(let r=0;r<n;r++)if(l[r]!=t[r])return!1}}return!0}function Np(e,t=100){let n=e.length;if(n<=1)return!0;let o=0,l=n-1;for(;o<=l&&e[o]==null;)o++;for(;l>=o&&e[l]==null;)l--;if(l<=o)return!0;let r=mt(1,At((l-o+1)/t));for(let s=e[o],a=o+r;a<=l;a+=r){let u=e[a];if(u!=null){if(u<=s)return!1;s=u}}return!0}var Jc=["January","February","March","April","May","June","July","August","September","October","November","December"],Qc=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function Zc(e){return e.slice(0,3)}var Rp=Qc.map(Zc),Op=Jc.map(Zc),Ip={MMMM:Jc,MMM:Op,WWWW:Qc,WWW:Rp};function rl(e){return(e<10?"0":"")+e}function Hp(e){return(e<10?"00":e<100?"0":"")+e}var Fp={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>rl(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>rl(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>rl(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>rl(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>rl(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>Hp(e.getMilliseconds())};function Gs(e,t){t=t||Ip;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,l;for(;l=o.exec(e);)n.push(l[0][0]=="{"?Fp[l[1]]:l[0]);return r=>{let s="";for(let a=0;a<n.length;a++)s+=typeof n[a]=="string"?n[a]:n[a](r,t);return s}}var Bp=new Intl.DateTimeFormat().resolvedOptions().timeZone;function Vp(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==Bp?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),n}var Xc=e=>e%1==0,ir=[1,2,2.5,5],Up=fl(10,-32,0,ir),eu=fl(10,0,32,ir),zp=eu.filter(Xc),eo=Up.concat(eu),qs=`
`,tu="{YYYY}",vc=qs+tu,nu="{M}/{D}",al=qs+nu,nr=al+"/{YY}",ou="{aa}",jp="{h}:{mm}",Mo=jp+ou,wc=qs+Mo,yc=":{ss}",pe=null;function lu(e){let t=e*1e3,n=t*60,o=n*60,l=o*24,r=l*30,s=l*365,u=(e==1?fl(10,0,3,ir).filter(Xc):fl(10,-3,0,ir)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,l,l*2,l*3,l*4,l*5,l*6,l*7,l*8,l*9,l*10,l*15,r,r*2,r*3,r*4,r*6,s,s*2,s*5,s*10,s*25,s*50,s*100]),d=[[s,tu,pe,pe,pe,pe,pe,pe,1],[l*28,"{MMM}",vc,pe,pe,pe,pe,pe,1],[l,nu,vc,pe,pe,pe,pe,pe,1],[o,"{h}"+ou,nr,pe,al,pe,pe,pe,1],[n,Mo,nr,pe,al,pe,pe,pe,1],[t,yc,nr+" "+Mo,pe,al+" "+Mo,pe,wc,pe,1],[e,yc+".{fff}",nr+" "+Mo,pe,al+" "+Mo,pe,wc,pe,1]];function h(g){return(_,$,y,C,k,A)=>{let b=[],L=k>=s,x=k>=r&&k<s,Q=g(y),O=_e(Q*e,3),X=Ts(Q.getFullYear(),L?0:Q.getMonth(),x||L?1:Q.getDate()),W=_e(X*e,3);if(x||L){let te=x?k/r:0,j=L?k/s:0,M=O==W?O:_e(Ts(X.getFullYear()+j,X.getMonth()+te,1)*e,3),G=new Date(Ve(M/e)),D=G.getFullYear(),K=G.getMonth();for(let z=0;M<=C;z++){let re=Ts(D+j*z,K+te*z,1),U=re-g(_e(re*e,3));M=_e((+re+U)*e,3),M<=C&&b.push(M)}}else{let te=k>=l?l:k,j=At(y)-At(O),M=W+j+ur(O-W,te);b.push(M);let G=g(M),D=G.getHours()+G.getMinutes()/n+G.getSeconds()/o,K=k/o,z=_.axes[$]._space,re=A/z;for(;M=_e(M+k,e==1?0:3),!(M>C);)if(K>1){let U=At(_e(D+K,6))%24,ie=g(M).getHours()-U;ie>1&&(ie=-1),M-=ie*o,D=(D+K)%24;let me=b[b.length-1];_e((M-me)/k,3)*re>=.7&&b.push(M)}else b.push(M)}return b}}return[u,d,h]}var[Wp,Gp,qp]=lu(1),[Yp,Kp,Jp]=lu(.001);fl(2,-53,53,[1]);function bc(e,t){return e.map(n=>n.map((o,l)=>l==0||l==8||o==null?o:t(l==1||n[8]==0?o:n[1]+o)))}function Sc(e,t){return(n,o,l,r,s)=>{let a=t.find(y=>s>=y[0])||t[t.length-1],u,d,h,g,_,$;return o.map(y=>{let C=e(y),k=C.getFullYear(),A=C.getMonth(),b=C.getDate(),L=C.getHours(),x=C.getMinutes(),Q=C.getSeconds(),O=k!=u&&a[2]||A!=d&&a[3]||b!=h&&a[4]||L!=g&&a[5]||x!=_&&a[6]||Q!=$&&a[7]||a[1];return u=k,d=A,h=b,g=L,_=x,$=Q,O(C)})}}function Qp(e,t){let n=Gs(t);return(o,l,r,s,a)=>l.map(u=>n(e(u)))}function Ts(e,t,n){return new Date(e,t,n)}function xc(e,t){return t(e)}var Zp="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function kc(e,t){return(n,o,l,r)=>r==null?Bs:t(e(o))}function Xp(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}function em(e,t){return e.series[t].fill(e,t)}var tm={show:!0,live:!0,isolate:!1,mount:wp,markers:{show:!0,width:2,stroke:Xp,fill:em,dash:"solid"},idx:null,idxs:null,values:[]};function nm(e,t){let n=e.cursor.points,o=Vt(),l=n.size(e,t);xe(o,sl,l),xe(o,il,l);let r=l/-2;xe(o,"marginLeft",r),xe(o,"marginTop",r);let s=n.width(e,t,l);return s&&xe(o,"borderWidth",s),o}function om(e,t){let n=e.series[t].points;return n._fill||n._stroke}function lm(e,t){let n=e.series[t].points;return n._stroke||n._fill}function rm(e,t){return e.series[t].points.size}var Cs=[0,0];function sm(e,t,n){return Cs[0]=t,Cs[1]=n,Cs}function or(e,t,n,o=!0){return l=>{l.button==0&&(!o||l.target==t)&&n(l)}}function Es(e,t,n,o=!0){return l=>{(!o||l.target==t)&&n(l)}}var im={show:!0,x:!0,y:!0,lock:!1,move:sm,points:{one:!1,show:nm,size:rm,width:0,stroke:lm,fill:om},bind:{mousedown:or,mouseup:or,click:or,dblclick:or,mousemove:Es,mouseleave:Es,mouseenter:Es},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,l)=>o-l,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},ru={show:!0,stroke:"rgba(0,0,0,0.07)",width:2},Ys=Oe({},ru,{filter:Wc}),su=Oe({},Ys,{size:10}),iu=Oe({},ru,{show:!1}),Ks='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',au="bold "+Ks,cu=1.5,Tc={show:!0,scale:"x",stroke:Fs,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:au,side:2,grid:Ys,ticks:su,border:iu,font:Ks,lineGap:cu,rotate:0},am="Value",cm="Time",Cc={show:!0,scale:"x",auto:!1,sorted:1,min:ge,max:-ge,idxs:[]};function um(e,t,n,o,l){return t.map(r=>r==null?"":js(r))}function fm(e,t,n,o,l,r,s){let a=[],u=Ln.get(l)||0;n=s?n:_e(ur(n,l),u);for(let d=n;d<=o;d=_e(d+l,u))a.push(Object.is(d,-0)?0:d);return a}function Ns(e,t,n,o,l,r,s){let a=[],u=e.scales[e.axes[t].scale].log,d=u==10?gn:Uc,h=At(d(n));l=Lo(u,h),u==10&&(l=eo[Qt(l,eo)]);let g=n,_=l*u;u==10&&(_=eo[Qt(_,eo)]);do a.push(g),g=g+l,u==10&&!Ln.has(g)&&(g=_e(g,Ln.get(l))),g>=_&&(l=g,_=l*u,u==10&&(_=eo[Qt(_,eo)]));while(g<=o);return a}function dm(e,t,n,o,l,r,s){let u=e.scales[e.axes[t].scale].asinh,d=o>u?Ns(e,t,mt(u,n),o,l):[u],h=o>=0&&n<=0?[0]:[];return(n<-u?Ns(e,t,mt(u,-o),-n,l):[u]).reverse().map(_=>-_).concat(h,d)}var uu=/./,pm=/[12357]/,mm=/[125]/,Ec=/1/,Rs=(e,t,n,o)=>e.map((l,r)=>t==4&&l==0||r%o==0&&n.test(l.toExponential()[l<0?1:0])?l:null);function hm(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=e.scales[s],u=e.valToPos,d=r._space,h=u(10,s),g=u(9,s)-h>=d?uu:u(7,s)-h>=d?pm:u(5,s)-h>=d?mm:Ec;if(g==Ec){let _=Ue(u(1,s)-h);if(_<d)return Rs(t.slice().reverse(),a.distr,g,Ut(d/_)).reverse()}return Rs(t,a.distr,g,1)}function $m(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=r._space,u=e.valToPos,d=Ue(u(1,s)-u(2,s));return d<a?Rs(t.slice().reverse(),3,uu,Ut(a/d)).reverse():t}function gm(e,t,n,o){return o==null?Bs:t==null?"":js(t)}var Mc={show:!0,scale:"y",stroke:Fs,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:au,side:3,grid:Ys,ticks:su,border:iu,font:Ks,lineGap:cu,rotate:0};function _m(e,t){let n=3+(e||1)*2;return _e(n*t,3)}function vm(e,t){let{scale:n,idxs:o}=e.series[0],l=e._data[0],r=e.valToPos(l[o[0]],n,!0),s=e.valToPos(l[o[1]],n,!0),a=Ue(s-r),u=e.series[t],d=a/(u.points.space*fe);return o[1]-o[0]<=d}var Ac={scale:null,auto:!0,sorted:0,min:ge,max:-ge},fu=(e,t,n,o,l)=>l,Lc={show:!0,auto:!0,sorted:0,gaps:fu,alpha:1,facets:[Oe({},Ac,{scale:"x"}),Oe({},Ac,{scale:"y"})]},Pc={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,gaps:fu,alpha:1,points:{show:vm,filter:null},values:null,min:ge,max:-ge,idxs:[],path:null,clip:null};function wm(e,t,n,o,l){return n/10}var du={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},ym=Oe({},du,{time:!1,ori:1}),Dc={};function pu(e,t){let n=Dc[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(l=>l!=o)},pub(o,l,r,s,a,u,d){for(let h=0;h<n.plots.length;h++)n.plots[h]!=l&&n.plots[h].pub(o,l,r,s,a,u,d)}},e!=null&&(Dc[e]=n)),n}var No=1,Os=2;function lo(e,t,n){let o=e.mode,l=e.series[t],r=o==2?e._data[t]:e._data,s=e.scales,a=e.bbox,u=r[0],d=o==2?r[1]:r[t],h=o==2?s[l.facets[0].scale]:s[e.series[0].scale],g=o==2?s[l.facets[1].scale]:s[l.scale],_=a.left,$=a.top,y=a.width,C=a.height,k=e.valToPosH,A=e.valToPosV;return h.ori==0?n(l,u,d,h,g,k,A,_,$,y,C,pr,Oo,hr,hu,gu):n(l,u,d,h,g,A,k,$,_,C,y,mr,Io,Zs,$u,_u)}function Js(e,t){let n=0,o=0,l=ce(e.bands,Ws);for(let r=0;r<l.length;r++){let s=l[r];s.series[0]==t?n=s.dir:s.series[1]==t&&(s.dir==1?o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function bm(e,t,n,o,l){let r=e.mode,s=e.series[t],a=r==2?s.facets[1].scale:s.scale,u=e.scales[a];return l==-1?u.min:l==1?u.max:u.distr==3?u.dir==1?u.min:u.max:0}function _n(e,t,n,o,l,r){return lo(e,t,(s,a,u,d,h,g,_,$,y,C,k)=>{let A=s.pxRound,b=d.dir*(d.ori==0?1:-1),L=d.ori==0?Oo:Io,x,Q;b==1?(x=n,Q=o):(x=o,Q=n);let O=A(g(a[x],d,C,$)),X=A(_(u[x],h,k,y)),W=A(g(a[Q],d,C,$)),te=A(_(r==1?h.max:h.min,h,k,y)),j=new Path2D(l);return L(j,W,te),L(j,O,te),L(j,O,X),j})}function dr(e,t,n,o,l,r){let s=null;if(e.length>0){s=new Path2D;let a=t==0?hr:Zs,u=n;for(let g=0;g<e.length;g++){let _=e[g];if(_[1]>_[0]){let $=_[0]-u;$>0&&a(s,u,o,$,o+r),u=_[1]}}let d=n+l-u,h=10;d>0&&a(s,u,o-h/2,d,o+r+h)}return s}function Sm(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}function Qs(e,t,n,o,l,r,s){let a=[],u=e.length;for(let d=l==1?n:o;d>=n&&d<=o;d+=l)if(t[d]===null){let g=d,_=d;if(l==1)for(;++d<=o&&t[d]===null;)_=d;else for(;--d>=n&&t[d]===null;)_=d;let $=r(e[g]),y=_==g?$:r(e[_]),C=g-l;$=s<=0&&C>=0&&C<u?r(e[C]):$;let A=_+l;y=s>=0&&A>=0&&A<u?r(e[A]):y,y>=$&&a.push([$,y])}return a}function Nc(e){return e==0?jc:e==1?Ve:t=>Xn(t,e)}function mu(e){let t=e==0?pr:mr,n=e==0?(l,r,s,a,u,d)=>{l.arcTo(r,s,a,u,d)}:(l,r,s,a,u,d)=>{l.arcTo(s,r,u,a,d)},o=e==0?(l,r,s,a,u)=>{l.rect(r,s,a,u)}:(l,r,s,a,u)=>{l.rect(s,r,u,a)};return(l,r,s,a,u,d=0,h=0)=>{d==0&&h==0?o(l,r,s,a,u):(d=Zt(d,a/2,u/2),h=Zt(h,a/2,u/2),t(l,r+d,s),n(l,r+a,s,r+a,s+u,d),n(l,r+a,s+u,r,s+u,h),n(l,r,s+u,r,s,h),n(l,r,s,r+a,s,d),l.closePath())}}var pr=(e,t,n)=>{e.moveTo(t,n)},mr=(e,t,n)=>{e.moveTo(n,t)},Oo=(e,t,n)=>{e.lineTo(t,n)},Io=(e,t,n)=>{e.lineTo(n,t)},hr=mu(0),Zs=mu(1),hu=(e,t,n,o,l,r)=>{e.arc(t,n,o,l,r)},$u=(e,t,n,o,l,r)=>{e.arc(n,t,o,l,r)},gu=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(t,n,o,l,r,s)},_u=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(n,t,l,o,s,r)};function vu(e){return(t,n,o,l,r)=>lo(t,n,(s,a,u,d,h,g,_,$,y,C,k)=>{let{pxRound:A,points:b}=s,L,x;d.ori==0?(L=pr,x=hu):(L=mr,x=$u);let Q=_e(b.width*fe,3),O=(b.size-b.width)/2*fe,X=_e(O*2,3),W=new Path2D,te=new Path2D,{left:j,top:M,width:G,height:D}=t.bbox;hr(te,j-X,M-X,G+X*2,D+X*2);let K=z=>{if(u[z]!=null){let re=A(g(a[z],d,C,$)),U=A(_(u[z],h,k,y));L(W,re+O,U),x(W,re,U,O,0,lr*2)}};if(r)r.forEach(K);else for(let z=o;z<=l;z++)K(z);return{stroke:Q>0?W:null,fill:W,clip:te,flags:No|Os}})}function wu(e){return(t,n,o,l,r,s)=>{o!=l&&(r!=o&&s!=o&&e(t,n,o),r!=l&&s!=l&&e(t,n,l),e(t,n,s))}}var xm=wu(Oo),km=wu(Io);function yu(e){let t=ce(e?.alignGaps,0);return(n,o,l,r)=>lo(n,o,(s,a,u,d,h,g,_,$,y,C,k)=>{[l,r]=ar(u,l,r);let A=s.pxRound,b=D=>A(g(D,d,C,$)),L=D=>A(_(D,h,k,y)),x,Q;d.ori==0?(x=Oo,Q=xm):(x=Io,Q=km);let O=d.dir*(d.ori==0?1:-1),X={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:No},W=X.stroke,te=!1;if(r-l>=C*4){let D=F=>n.posToVal(F,d.key,!0),K=null,z=null,re,U,ht,ke=b(a[O==1?l:r]),ie=b(a[l]),me=b(a[r]),ne=D(O==1?ie+1:me-1);for(let F=O==1?l:r;F>=l&&F<=r;F+=O){let Ie=a[F],Te=(O==1?Ie<ne:Ie>ne)?ke:b(Ie),de=u[F];Te==ke?de!=null?(U=de,K==null?(x(W,Te,L(U)),re=K=z=U):U<K?K=U:U>z&&(z=U)):de===null&&(te=!0):(K!=null&&Q(W,ke,L(K),L(z),L(re),L(U)),de!=null?(U=de,x(W,Te,L(U)),K=z=re=U):(K=z=null,de===null&&(te=!0)),ke=Te,ne=D(ke+O))}K!=null&&K!=z&&ht!=ke&&Q(W,ke,L(K),L(z),L(re),L(U))}else for(let D=O==1?l:r;D>=l&&D<=r;D+=O){let K=u[D];K===null?te=!0:K!=null&&x(W,b(a[D]),L(K))}let[M,G]=Js(n,o);if(s.fill!=null||M!=0){let D=X.fill=new Path2D(W),K=s.fillTo(n,o,s.min,s.max,M),z=L(K),re=b(a[l]),U=b(a[r]);O==-1&&([U,re]=[re,U]),x(D,U,z),x(D,re,z)}if(!s.spanGaps){let D=[];te&&D.push(...Qs(a,u,l,r,O,b,t)),X.gaps=D=s.gaps(n,o,l,r,D),X.clip=dr(D,d.ori,$,y,C,k)}return G!=0&&(X.band=G==2?[_n(n,o,l,r,W,-1),_n(n,o,l,r,W,1)]:_n(n,o,l,r,W,G)),X})}function Tm(e){let t=ce(e.align,1),n=ce(e.ascDesc,!1),o=ce(e.alignGaps,0),l=ce(e.extend,!1);return(r,s,a,u)=>lo(r,s,(d,h,g,_,$,y,C,k,A,b,L)=>{[a,u]=ar(g,a,u);let x=d.pxRound,{left:Q,width:O}=r.bbox,X=ie=>x(y(ie,_,b,k)),W=ie=>x(C(ie,$,L,A)),te=_.ori==0?Oo:Io,j={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:No},M=j.stroke,G=_.dir*(_.ori==0?1:-1),D=W(g[G==1?a:u]),K=X(h[G==1?a:u]),z=K,re=K;l&&t==-1&&(re=Q,te(M,re,D)),te(M,K,D);for(let ie=G==1?a:u;ie>=a&&ie<=u;ie+=G){let me=g[ie];if(me==null)continue;let ne=X(h[ie]),F=W(me);t==1?te(M,ne,D):te(M,z,F),te(M,ne,F),D=F,z=ne}let U=z;l&&t==1&&(U=Q+O,te(M,U,D));let[ht,ke]=Js(r,s);if(d.fill!=null||ht!=0){let ie=j.fill=new Path2D(M),me=d.fillTo(r,s,d.min,d.max,ht),ne=W(me);te(ie,U,ne),te(ie,re,ne)}if(!d.spanGaps){let ie=[];ie.push(...Qs(h,g,a,u,G,X,o));let me=d.width*fe/2,ne=n||t==1?me:-me,F=n||t==-1?-me:me;ie.forEach(Ie=>{Ie[0]+=ne,Ie[1]+=F}),j.gaps=ie=d.gaps(r,s,a,u,ie),j.clip=dr(ie,_.ori,k,A,b,L)}return ke!=0&&(j.band=ke==2?[_n(r,s,a,u,M,-1),_n(r,s,a,u,M,1)]:_n(r,s,a,u,M,ke)),j})}function Rc(e,t,n,o,l,r,s=ge){if(e.length>1){let a=null;for(let u=0,d=1/0;u<e.length;u++)if(t[u]!==void 0){if(a!=null){let h=Ue(e[u]-e[a]);h<d&&(d=h,s=Ue(n(e[u],o,l,r)-n(e[a],o,l,r)))}a=u}}return s}function Cm(e){e=e||ul;let t=ce(e.size,[.6,ge,1]),n=e.align||0,o=e.gap||0,l=e.radius;l=l==null?[0,0]:typeof l=="number"?[l,0]:l;let r=le(l),s=1-t[0],a=ce(t[1],ge),u=ce(t[2],1),d=ce(e.disp,ul),h=ce(e.each,$=>{}),{fill:g,stroke:_}=d;return($,y,C,k)=>lo($,y,(A,b,L,x,Q,O,X,W,te,j,M)=>{let G=A.pxRound,D=n,K=o*fe,z=a*fe,re=u*fe,U,ht;x.ori==0?[U,ht]=r($,y):[ht,U]=r($,y);let ke=x.dir*(x.ori==0?1:-1),ie=x.ori==0?hr:Zs,me=x.ori==0?h:(R,ve,He,ao,Rn,en,On)=>{h(R,ve,He,Rn,ao,On,en)},ne=ce($.bands,Ws).find(R=>R.series[0]==y),F=ne!=null?ne.dir:0,Ie=A.fillTo($,y,A.min,A.max,F),st=G(X(Ie,Q,M,te)),Te,de,zt,wt=j,Ee=G(A.width*fe),Xt=!1,fn=null,Pt=null,vn=null,ro=null;g!=null&&(Ee==0||_!=null)&&(Xt=!0,fn=g.values($,y,C,k),Pt=new Map,new Set(fn).forEach(R=>{R!=null&&Pt.set(R,new Path2D)}),Ee>0&&(vn=_.values($,y,C,k),ro=new Map,new Set(vn).forEach(R=>{R!=null&&ro.set(R,new Path2D)})));let{x0:so,size:Ho}=d;if(so!=null&&Ho!=null){D=1,b=so.values($,y,C,k),so.unit==2&&(b=b.map(He=>$.posToVal(W+He*j,x.key,!0)));let R=Ho.values($,y,C,k);Ho.unit==2?de=R[0]*j:de=O(R[0],x,j,W)-O(0,x,j,W),wt=Rc(b,L,O,x,j,W,wt),zt=wt-de+K}else wt=Rc(b,L,O,x,j,W,wt),zt=wt*s+K,de=wt-zt;zt<1&&(zt=0),Ee>=de/2&&(Ee=0),zt<5&&(G=jc);let dl=zt>0,Dn=wt-zt-(dl?Ee:0);de=G(Ds(Dn,re,z)),Te=(D==0?de/2:D==ke?0:de)-D*ke*((D==0?K/2:0)+(dl?Ee/2:0));let it={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},io=Xt?null:new Path2D,dn=null;if(ne!=null)dn=$.data[ne.series[1]];else{let{y0:R,y1:ve}=d;R!=null&&ve!=null&&(L=ve.values($,y,C,k),dn=R.values($,y,C,k))}let Nn=U*de,ee=ht*de;for(let R=ke==1?C:k;R>=C&&R<=k;R+=ke){let ve=L[R];if(ve==null)continue;if(dn!=null){let $t=dn[R]??0;if(ve-$t==0)continue;st=X($t,Q,M,te)}let He=x.distr!=2||d!=null?b[R]:R,ao=O(He,x,j,W),Rn=X(ce(ve,Ie),Q,M,te),en=G(ao-Te),On=G(mt(Rn,st)),yt=G(Zt(Rn,st)),Dt=On-yt;if(ve!=null){let $t=ve<0?ee:Nn,jt=ve<0?Nn:ee;Xt?(Ee>0&&vn[R]!=null&&ie(ro.get(vn[R]),en,yt+At(Ee/2),de,mt(0,Dt-Ee),$t,jt),fn[R]!=null&&ie(Pt.get(fn[R]),en,yt+At(Ee/2),de,mt(0,Dt-Ee),$t,jt)):ie(io,en,yt+At(Ee/2),de,mt(0,Dt-Ee),$t,jt),me($,y,R,en-Ee/2,yt,de+Ee,Dt)}}return Ee>0?it.stroke=Xt?ro:io:Xt||(it._fill=A.width==0?A._fill:A._stroke??A._fill,it.width=0),it.fill=Xt?Pt:io,it})}function Em(e,t){let n=ce(t?.alignGaps,0);return(o,l,r,s)=>lo(o,l,(a,u,d,h,g,_,$,y,C,k,A)=>{[r,s]=ar(d,r,s);let b=a.pxRound,L=U=>b(_(U,h,k,y)),x=U=>b($(U,g,A,C)),Q,O,X;h.ori==0?(Q=pr,X=Oo,O=gu):(Q=mr,X=Io,O=_u);let W=h.dir*(h.ori==0?1:-1),te=L(u[W==1?r:s]),j=te,M=[],G=[];for(let U=W==1?r:s;U>=r&&U<=s;U+=W)if(d[U]!=null){let ke=u[U],ie=L(ke);M.push(j=ie),G.push(x(d[U]))}let D={stroke:e(M,G,Q,X,O,b),fill:null,clip:null,band:null,gaps:null,flags:No},K=D.stroke,[z,re]=Js(o,l);if(a.fill!=null||z!=0){let U=D.fill=new Path2D(K),ht=a.fillTo(o,l,a.min,a.max,z),ke=x(ht);X(U,j,ke),X(U,te,ke)}if(!a.spanGaps){let U=[];U.push(...Qs(u,d,r,s,W,L,n)),D.gaps=U=a.gaps(o,l,r,s,U),D.clip=dr(U,h.ori,y,C,k,A)}return re!=0&&(D.band=re==2?[_n(o,l,r,s,K,-1),_n(o,l,r,s,K,1)]:_n(o,l,r,s,K,re)),D})}function Mm(e){return Em(Am,e)}function Am(e,t,n,o,l,r){let s=e.length;if(s<2)return null;let a=new Path2D;if(n(a,e[0],t[0]),s==2)o(a,e[1],t[1]);else{let u=Array(s),d=Array(s-1),h=Array(s-1),g=Array(s-1);for(let _=0;_<s-1;_++)h[_]=t[_+1]-t[_],g[_]=e[_+1]-e[_],d[_]=h[_]/g[_];u[0]=d[0];for(let _=1;_<s-1;_++)d[_]===0||d[_-1]===0||d[_-1]>0!=d[_]>0?u[_]=0:(u[_]=3*(g[_-1]+g[_])/((2*g[_]+g[_-1])/d[_-1]+(g[_]+2*g[_-1])/d[_]),isFinite(u[_])||(u[_]=0));u[s-1]=d[s-2];for(let _=0;_<s-1;_++)l(a,e[_]+g[_]/3,t[_]+u[_]*g[_]/3,e[_+1]-g[_]/3,t[_+1]-u[_+1]*g[_]/3,e[_+1],t[_+1])}return a}var Is=new Set;function Oc(){for(let e of Is)e.syncRect(!0)}Ro&&(no(up,Ao,Oc),no(fp,Ao,Oc,!0),no(rr,Ao,()=>{ze.pxRatio=fe}));var Lm=yu(),Pm=vu();function Ic(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((r,s)=>Hs(r,s,t,n))}function Dm(e,t){return e.map((n,o)=>o==0?{}:Oe({},t,n))}function Hs(e,t,n,o){return Oe({},t==0?n:o,e)}function bu(e,t,n){return t==null?Po:[t,n]}var Nm=bu;function Rm(e,t,n){return t==null?Po:sr(t,n,zs,!0)}function Su(e,t,n,o){return t==null?Po:cr(t,n,e.scales[o].log,!1)}var Om=Su;function xu(e,t,n,o){return t==null?Po:Us(t,n,e.scales[o].log,!1)}var Im=xu;function Hm(e,t,n,o,l){let r=mt(hc(e),hc(t)),s=t-e,a=Qt(l/o*s,n);do{let u=n[a],d=o*u/s;if(d>=l&&r+(u<5?Ln.get(u):0)<=17)return[u,d]}while(++a<n.length);return[0,0]}function Hc(e){let t,n;return e=e.replace(/(\d+)px/,(o,l)=>(t=Ve((n=+l)*fe))+"px"),[e,t,n]}function Fm(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=_e(t[2]*fe,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function ze(e,t,n){let o={mode:ce(e.mode,1)},l=o.mode;function r(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?1-v:v)}function s(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?v:1-v)}function a(i,c,p,m){return c.ori==0?r(i,c,p,m):s(i,c,p,m)}o.valToPosH=r,o.valToPosV=s;let u=!1;o.status=0;let d=o.root=Vt(Gd);if(e.id!=null&&(d.id=e.id),Mt(d,e.class),e.title){let i=Vt(Kd,d);i.textContent=e.title}let h=Jt("canvas"),g=o.ctx=h.getContext("2d"),_=Vt(Jd,d);no("click",_,i=>{i.target===y&&(we!=wo||Ce!=yo)&&Ze.click(o,i)},!0);let $=o.under=Vt(Qd,_);_.appendChild(h);let y=o.over=Vt(Zd,_);e=Do(e);let C=+ce(e.pxAlign,1),k=Nc(C);(e.plugins||[]).forEach(i=>{i.opts&&(e=i.opts(o,e)||e)});let A=e.ms||.001,b=o.series=l==1?Ic(e.series||[],Cc,Pc,!1):Dm(e.series||[null],Lc),L=o.axes=Ic(e.axes||[],Tc,Mc,!0),x=o.scales={},Q=o.bands=e.bands||[];Q.forEach(i=>{i.fill=le(i.fill||null),i.dir=ce(i.dir,-1)});let O=l==2?b[1].facets[0].scale:b[0].scale,X={axes:Zu,series:qu},W=(e.drawOrder||["axes","series"]).map(i=>X[i]);function te(i){let c=i.distr==3?p=>gn(p>0?p:i.clamp(o,p,i.min,i.max,i.key)):i.distr==4?p=>ks(p,i.asinh):i.distr==100?p=>i.fwd(p):p=>p;return p=>{let m=c(p),{_min:v,_max:w}=i,S=w-v;return(m-v)/S}}function j(i){let c=x[i];if(c==null){let p=(e.scales||ul)[i]||ul;if(p.from!=null){j(p.from);let m=Oe({},x[p.from],p,{key:i});m.valToPct=te(m),x[i]=m}else{c=x[i]=Oe({},i==O?du:ym,p),c.key=i;let m=c.time,v=c.range,w=An(v);if((i!=O||l==2&&!m)&&(w&&(v[0]==null||v[1]==null)&&(v={min:v[0]==null?dc:{mode:1,hard:v[0],soft:v[0]},max:v[1]==null?dc:{mode:1,hard:v[1],soft:v[1]}},w=!1),!w&&fr(v))){let S=v;v=(T,E,P)=>E==null?Po:sr(E,P,S)}c.range=le(v||(m?Nm:i==O?c.distr==3?Om:c.distr==4?Im:bu:c.distr==3?Su:c.distr==4?xu:Rm)),c.auto=le(w?!1:c.auto),c.clamp=le(c.clamp||wm),c._min=c._max=null,c.valToPct=te(c)}}}j("x"),j("y"),l==1&&b.forEach(i=>{j(i.scale)}),L.forEach(i=>{j(i.scale)});for(let i in e.scales)j(i);let M=x[O],G=M.distr,D,K;M.ori==0?(Mt(d,qd),D=r,K=s):(Mt(d,Yd),D=s,K=r);let z={};for(let i in x){let c=x[i];(c.min!=null||c.max!=null)&&(z[i]={min:c.min,max:c.max},c.min=c.max=null)}let re=e.tzDate||(i=>new Date(Ve(i/A))),U=e.fmtDate||Gs,ht=A==1?qp(re):Jp(re),ke=Sc(re,bc(A==1?Gp:Kp,U)),ie=kc(re,xc(Zp,U)),me=[],ne=o.legend=Oe({},tm,e.legend),F=o.cursor=Oe({},im,{drag:{y:l==2}},e.cursor),Ie=ne.show,st=F.show,Te=ne.markers;ne.idxs=me,Te.width=le(Te.width),Te.dash=le(Te.dash),Te.stroke=le(Te.stroke),Te.fill=le(Te.fill);let de,zt,wt,Ee=[],Xt=[],fn,Pt=!1,vn={};if(ne.live){let i=b[1]?b[1].values:null;Pt=i!=null,fn=Pt?i(o,1,0):{_:0};for(let c in fn)vn[c]=Bs}if(Ie)if(de=Jt("table",lp,d),wt=Jt("tbody",null,de),ne.mount(o,de),Pt){zt=Jt("thead",null,de,wt);let i=Jt("tr",null,zt);Jt("th",null,i);for(var ro in fn)Jt("th",Xa,i).textContent=ro}else Mt(de,sp),ne.live&&Mt(de,rp);let so={show:!0},Ho={show:!1};function dl(i,c){if(c==0&&(Pt||!ne.live||l==2))return Po;let p=[],m=Jt("tr",ip,wt,wt.childNodes[c]);Mt(m,i.class),i.show||Mt(m,to);let v=Jt("th",null,m);if(Te.show){let T=Vt(ap,v);if(c>0){let E=Te.width(o,c);E&&(T.style.border=E+"px "+Te.dash(o,c)+" "+Te.stroke(o,c)),T.style.background=Te.fill(o,c)}}let w=Vt(Xa,v);i.label instanceof HTMLElement?w.appendChild(i.label):w.textContent=i.label,c>0&&(Te.show||(w.style.color=i.width>0?Te.stroke(o,c):Te.fill(o,c)),it("click",v,T=>{if(F._lock)return;Hn(T);let E=b.indexOf(i);if((T.ctrlKey||T.metaKey)!=ne.isolate){let P=b.some((N,I)=>I>0&&I!=E&&N.show);b.forEach((N,I)=>{I>0&&nn(I,P?I==E?so:Ho:so,!0,Ne.setSeries)})}else nn(E,{show:!i.show},!0,Ne.setSeries)},!1),uo&&it(oc,v,T=>{F._lock||(Hn(T),nn(b.indexOf(i),So,!0,Ne.setSeries))},!1));for(var S in fn){let T=Jt("td",cp,m);T.textContent="--",p.push(T)}return[m,p]}let Dn=new Map;function it(i,c,p,m=!0){let v=Dn.get(c)||{},w=F.bind[i](o,c,p,m);w&&(no(i,c,v[i]=w),Dn.set(c,v))}function io(i,c,p){let m=Dn.get(c)||{};for(let v in m)(i==null||v==i)&&(Ps(v,c,m[v]),delete m[v]);i==null&&Dn.delete(c)}let dn=0,Nn=0,ee=0,R=0,ve=0,He=0,ao=ve,Rn=He,en=ee,On=R,yt=0,Dt=0,$t=0,jt=0;o.bbox={};let vr=!1,pl=!1,co=!1,In=!1,ml=!1,Nt=!1;function wr(i,c,p){(p||i!=o.width||c!=o.height)&&oi(i,c),$o(!1),co=!0,pl=!0,go()}function oi(i,c){o.width=dn=ee=i,o.height=Nn=R=c,ve=He=0,Bu(),Vu();let p=o.bbox;yt=p.left=Xn(ve*fe,.5),Dt=p.top=Xn(He*fe,.5),$t=p.width=Xn(ee*fe,.5),jt=p.height=Xn(R*fe,.5)}let Iu=3;function Hu(){let i=!1,c=0;for(;!i;){c++;let p=Ju(c),m=Qu(c);i=c==Iu||p&&m,i||(oi(o.width,o.height),pl=!0)}}function Fu({width:i,height:c}){wr(i,c)}o.setSize=Fu;function Bu(){let i=!1,c=!1,p=!1,m=!1;L.forEach((v,w)=>{if(v.show&&v._show){let{side:S,_size:T}=v,E=S%2,P=v.label!=null?v.labelSize:0,N=T+P;N>0&&(E?(ee-=N,S==3?(ve+=N,m=!0):p=!0):(R-=N,S==0?(He+=N,i=!0):c=!0))}}),Fn[0]=i,Fn[1]=p,Fn[2]=c,Fn[3]=m,ee-=wn[1]+wn[3],ve+=wn[3],R-=wn[2]+wn[0],He+=wn[0]}function Vu(){let i=ve+ee,c=He+R,p=ve,m=He;function v(w,S){switch(w){case 1:return i+=S,i-S;case 2:return c+=S,c-S;case 3:return p-=S,p+S;case 0:return m-=S,m+S}}L.forEach((w,S)=>{if(w.show&&w._show){let T=w.side;w._pos=v(T,w._size),w.label!=null&&(w._lpos=v(T,w.labelSize))}})}if(F.dataIdx==null){let i=F.hover,c=i.skip=new Set(i.skip??[]);c.add(void 0);let p=i.prox=le(i.prox),m=i.bias??=0;F.dataIdx=(v,w,S,T)=>{if(w==0)return S;let E=S,P=p(v,w,S,T)??ge,N=P>=0&&P<ge,I=M.ori==0?ee:R,J=F.left,ue=t[0],ae=t[w];if(c.has(ae[S])){E=null;let oe=null,q=null,B;if(m==0||m==-1)for(B=S;oe==null&&B-- >0;)c.has(ae[B])||(oe=B);if(m==0||m==1)for(B=S;q==null&&B++<ae.length;)c.has(ae[B])||(q=B);if(oe!=null||q!=null)if(N){let be=oe==null?-1/0:D(ue[oe],M,I,0),Ae=q==null?1/0:D(ue[q],M,I,0),Ke=J-be,he=Ae-J;Ke<=he?Ke<=P&&(E=oe):he<=P&&(E=q)}else E=q==null?oe:oe==null?q:S-oe<=q-S?oe:q}else N&&Ue(J-D(ue[S],M,I,0))>P&&(E=null);return E}}let Hn=i=>{F.event=i};F.idxs=me,F._lock=!1;let nt=F.points;nt.show=le(nt.show),nt.size=le(nt.size),nt.stroke=le(nt.stroke),nt.width=le(nt.width),nt.fill=le(nt.fill);let tn=o.focus=Oe({},e.focus||{alpha:.3},F.focus),uo=tn.prox>=0,fo=uo&&nt.one,Rt=[],po=[],mo=[];function li(i,c){let p=nt.show(o,c);if(p instanceof HTMLElement)return Mt(p,op),Mt(p,i.class),un(p,-10,-10,ee,R),y.insertBefore(p,Rt[c]),p}function ri(i,c){if(l==1||c>0){let p=l==1&&x[i.scale].time,m=i.value;i.value=p?_c(m)?kc(re,xc(m,U)):m||ie:m||gm,i.label=i.label||(p?cm:am)}if(fo||c>0){i.width=i.width==null?1:i.width,i.paths=i.paths||Lm||yp,i.fillTo=le(i.fillTo||bm),i.pxAlign=+ce(i.pxAlign,C),i.pxRound=Nc(i.pxAlign),i.stroke=le(i.stroke||null),i.fill=le(i.fill||null),i._stroke=i._fill=i._paths=i._focus=null;let p=_m(mt(1,i.width),1),m=i.points=Oe({},{size:p,width:mt(1,p*.2),stroke:i.stroke,space:p*2,paths:Pm,_stroke:null,_fill:null},i.points);m.show=le(m.show),m.filter=le(m.filter),m.fill=le(m.fill),m.stroke=le(m.stroke),m.paths=le(m.paths),m.pxAlign=i.pxAlign}if(Ie){let p=dl(i,c);Ee.splice(c,0,p[0]),Xt.splice(c,0,p[1]),ne.values.push(null)}if(st){me.splice(c,0,null);let p=null;fo?c==0&&(p=li(i,c)):c>0&&(p=li(i,c)),Rt.splice(c,0,p),po.splice(c,0,0),mo.splice(c,0,0)}Ye("addSeries",c)}function Uu(i,c){c=c??b.length,i=l==1?Hs(i,c,Cc,Pc):Hs(i,c,{},Lc),b.splice(c,0,i),ri(b[c],c)}o.addSeries=Uu;function zu(i){if(b.splice(i,1),Ie){ne.values.splice(i,1),Xt.splice(i,1);let c=Ee.splice(i,1)[0];io(null,c.firstChild),c.remove()}st&&(me.splice(i,1),Rt.splice(i,1)[0].remove(),po.splice(i,1),mo.splice(i,1)),Ye("delSeries",i)}o.delSeries=zu;let Fn=[!1,!1,!1,!1];function ju(i,c){if(i._show=i.show,i.show){let p=i.side%2,m=x[i.scale];m==null&&(i.scale=p?b[1].scale:O,m=x[i.scale]);let v=m.time;i.size=le(i.size),i.space=le(i.space),i.rotate=le(i.rotate),An(i.incrs)&&i.incrs.forEach(S=>{!Ln.has(S)&&Ln.set(S,qc(S))}),i.incrs=le(i.incrs||(m.distr==2?zp:v?A==1?Wp:Yp:eo)),i.splits=le(i.splits||(v&&m.distr==1?ht:m.distr==3?Ns:m.distr==4?dm:fm)),i.stroke=le(i.stroke),i.grid.stroke=le(i.grid.stroke),i.ticks.stroke=le(i.ticks.stroke),i.border.stroke=le(i.border.stroke);let w=i.values;i.values=An(w)&&!An(w[0])?le(w):v?An(w)?Sc(re,bc(w,U)):_c(w)?Qp(re,w):w||ke:w||um,i.filter=le(i.filter||(m.distr>=3&&m.log==10?hm:m.distr==3&&m.log==2?$m:Wc)),i.font=Hc(i.font),i.labelFont=Hc(i.labelFont),i._size=i.size(o,null,c,0),i._space=i._rotate=i._incrs=i._found=i._splits=i._values=null,i._size>0&&(Fn[c]=!0,i._el=Vt(Xd,_))}}function Fo(i,c,p,m){let[v,w,S,T]=p,E=c%2,P=0;return E==0&&(T||w)&&(P=c==0&&!v||c==2&&!S?Ve(Tc.size/3):0),E==1&&(v||S)&&(P=c==1&&!w||c==3&&!T?Ve(Mc.size/2):0),P}let si=o.padding=(e.padding||[Fo,Fo,Fo,Fo]).map(i=>le(ce(i,Fo))),wn=o._padding=si.map((i,c)=>i(o,c,Fn,0)),Qe,je=null,We=null,hl=l==1?b[0].idxs:null,Wt=null,Bo=!1;function ii(i,c){if(t=i??[],o.data=o._data=t,l==2){Qe=0;for(let p=1;p<b.length;p++)Qe+=t[p][0].length}else{t.length==0&&(o.data=o._data=t=[[]]),Wt=t[0],Qe=Wt.length;let p=t;if(G==2){p=t.slice();let m=p[0]=Array(Qe);for(let v=0;v<Qe;v++)m[v]=v}o._data=t=p}if($o(!0),Ye("setData"),G==2&&(co=!0),c!==!1){let p=M;p.auto(o,Bo)?yr():bn(O,p.min,p.max),In=In||F.left>=0,Nt=!0,go()}}o.setData=ii;function yr(){Bo=!0;let i,c;l==1&&(Qe>0?(je=hl[0]=0,We=hl[1]=Qe-1,i=t[0][je],c=t[0][We],G==2?(i=je,c=We):i==c&&(G==3?[i,c]=cr(i,i,M.log,!1):G==4?[i,c]=Us(i,i,M.log,!1):M.time?c=i+Ve(86400/A):[i,c]=sr(i,c,zs,!0))):(je=hl[0]=i=null,We=hl[1]=c=null)),bn(O,i,c)}let $l,ho,br,Sr,xr,kr,Tr,Cr,Er,gt;function ai(i,c,p,m,v,w){i??=tc,p??=Ws,m??="butt",v??=tc,w??="round",i!=$l&&(g.strokeStyle=$l=i),v!=ho&&(g.fillStyle=ho=v),c!=br&&(g.lineWidth=br=c),w!=xr&&(g.lineJoin=xr=w),m!=kr&&(g.lineCap=kr=m),p!=Sr&&g.setLineDash(Sr=p)}function ci(i,c,p,m){c!=ho&&(g.fillStyle=ho=c),i!=Tr&&(g.font=Tr=i),p!=Cr&&(g.textAlign=Cr=p),m!=Er&&(g.textBaseline=Er=m)}function Mr(i,c,p,m,v=0){if(m.length>0&&i.auto(o,Bo)&&(c==null||c.min==null)){let w=ce(je,0),S=ce(We,m.length-1),T=p.min==null?hp(m,w,S,v,i.distr==3):[p.min,p.max];i.min=Zt(i.min,p.min=T[0]),i.max=mt(i.max,p.max=T[1])}}let ui={min:null,max:null};function Wu(){for(let m in x){let v=x[m];z[m]==null&&(v.min==null||z[O]!=null&&v.auto(o,Bo))&&(z[m]=ui)}for(let m in x){let v=x[m];z[m]==null&&v.from!=null&&z[v.from]!=null&&(z[m]=ui)}z[O]!=null&&$o(!0);let i={};for(let m in z){let v=z[m];if(v!=null){let w=i[m]=Do(x[m],xp);if(v.min!=null)Oe(w,v);else if(m!=O||l==2)if(Qe==0&&w.from==null){let S=w.range(o,null,null,m);w.min=S[0],w.max=S[1]}else w.min=ge,w.max=-ge}}if(Qe>0){b.forEach((m,v)=>{if(l==1){let w=m.scale,S=z[w];if(S==null)return;let T=i[w];if(v==0){let E=T.range(o,T.min,T.max,w);T.min=E[0],T.max=E[1],je=Qt(T.min,t[0]),We=Qt(T.max,t[0]),We-je>1&&(t[0][je]<T.min&&je++,t[0][We]>T.max&&We--),m.min=Wt[je],m.max=Wt[We]}else m.show&&m.auto&&Mr(T,S,m,t[v],m.sorted);m.idxs[0]=je,m.idxs[1]=We}else if(v>0&&m.show&&m.auto){let[w,S]=m.facets,T=w.scale,E=S.scale,[P,N]=t[v],I=i[T],J=i[E];I!=null&&Mr(I,z[T],w,P,w.sorted),J!=null&&Mr(J,z[E],S,N,S.sorted),m.min=S.min,m.max=S.max}});for(let m in i){let v=i[m],w=z[m];if(v.from==null&&(w==null||w.min==null)){let S=v.range(o,v.min==ge?null:v.min,v.max==-ge?null:v.max,m);v.min=S[0],v.max=S[1]}}}for(let m in i){let v=i[m];if(v.from!=null){let w=i[v.from];if(w.min==null)v.min=v.max=null;else{let S=v.range(o,w.min,w.max,m);v.min=S[0],v.max=S[1]}}}let c={},p=!1;for(let m in i){let v=i[m],w=x[m];if(w.min!=v.min||w.max!=v.max){w.min=v.min,w.max=v.max;let S=w.distr;w._min=S==3?gn(w.min):S==4?ks(w.min,w.asinh):S==100?w.fwd(w.min):w.min,w._max=S==3?gn(w.max):S==4?ks(w.max,w.asinh):S==100?w.fwd(w.max):w.max,c[m]=p=!0}}if(p){b.forEach((m,v)=>{l==2?v>0&&c.y&&(m._paths=null):c[m.scale]&&(m._paths=null)});for(let m in c)co=!0,Ye("setScale",m);st&&F.left>=0&&(In=Nt=!0)}for(let m in z)z[m]=null}function Gu(i){let c=Ds(je-1,0,Qe-1),p=Ds(We+1,0,Qe-1);for(;i[c]==null&&c>0;)c--;for(;i[p]==null&&p<Qe-1;)p++;return[c,p]}function qu(){if(Qe>0){let i=b.some(c=>c._focus)&&gt!=tn.alpha;i&&(g.globalAlpha=gt=tn.alpha),b.forEach((c,p)=>{if(p>0&&c.show&&(fi(p,!1),fi(p,!0),c._paths==null)){let m=gt;gt!=c.alpha&&(g.globalAlpha=gt=c.alpha);let v=l==2?[0,t[p][0].length-1]:Gu(t[p]);c._paths=c.paths(o,p,v[0],v[1]),gt!=m&&(g.globalAlpha=gt=m)}}),b.forEach((c,p)=>{if(p>0&&c.show){let m=gt;gt!=c.alpha&&(g.globalAlpha=gt=c.alpha),c._paths!=null&&di(p,!1);{let v=c._paths!=null?c._paths.gaps:null,w=c.points.show(o,p,je,We,v),S=c.points.filter(o,p,w,v);(w||S)&&(c.points._paths=c.points.paths(o,p,je,We,S),di(p,!0))}gt!=m&&(g.globalAlpha=gt=m),Ye("drawSeries",p)}}),i&&(g.globalAlpha=gt=1)}}function fi(i,c){let p=c?b[i].points:b[i];p._stroke=p.stroke(o,i),p._fill=p.fill(o,i)}function di(i,c){let p=c?b[i].points:b[i],{stroke:m,fill:v,clip:w,flags:S,_stroke:T=p._stroke,_fill:E=p._fill,_width:P=p.width}=p._paths;P=_e(P*fe,3);let N=null,I=P%2/2;c&&E==null&&(E=P>0?"#fff":T);let J=p.pxAlign==1&&I>0;if(J&&g.translate(I,I),!c){let ue=yt-P/2,ae=Dt-P/2,oe=$t+P,q=jt+P;N=new Path2D,N.rect(ue,ae,oe,q)}c?Ar(T,P,p.dash,p.cap,E,m,v,S,w):Yu(i,T,P,p.dash,p.cap,E,m,v,S,N,w),J&&g.translate(-I,-I)}function Yu(i,c,p,m,v,w,S,T,E,P,N){let I=!1;E!=0&&Q.forEach((J,ue)=>{if(J.series[0]==i){let ae=b[J.series[1]],oe=t[J.series[1]],q=(ae._paths||ul).band;An(q)&&(q=J.dir==1?q[0]:q[1]);let B,be=null;ae.show&&q&&gp(oe,je,We)?(be=J.fill(o,ue)||w,B=ae._paths.clip):q=null,Ar(c,p,m,v,be,S,T,E,P,N,B,q),I=!0}}),I||Ar(c,p,m,v,w,S,T,E,P,N)}let pi=No|Os;function Ar(i,c,p,m,v,w,S,T,E,P,N,I){ai(i,c,p,m,v),(E||P||I)&&(g.save(),E&&g.clip(E),P&&g.clip(P)),I?(T&pi)==pi?(g.clip(I),N&&g.clip(N),_l(v,S),gl(i,w,c)):T&Os?(_l(v,S),g.clip(I),gl(i,w,c)):T&No&&(g.save(),g.clip(I),N&&g.clip(N),_l(v,S),g.restore(),gl(i,w,c)):(_l(v,S),gl(i,w,c)),(E||P||I)&&g.restore()}function gl(i,c,p){p>0&&(c instanceof Map?c.forEach((m,v)=>{g.strokeStyle=$l=v,g.stroke(m)}):c!=null&&i&&g.stroke(c))}function _l(i,c){c instanceof Map?c.forEach((p,m)=>{g.fillStyle=ho=m,g.fill(p)}):c!=null&&i&&g.fill(c)}function Ku(i,c,p,m){let v=L[i],w;if(m<=0)w=[0,0];else{let S=v._space=v.space(o,i,c,p,m),T=v._incrs=v.incrs(o,i,c,p,m,S);w=Hm(c,p,T,m,S)}return v._found=w}function Lr(i,c,p,m,v,w,S,T,E,P){let N=S%2/2;C==1&&g.translate(N,N),ai(T,S,E,P,T),g.beginPath();let I,J,ue,ae,oe=v+(m==0||m==3?-w:w);p==0?(J=v,ae=oe):(I=v,ue=oe);for(let q=0;q<i.length;q++)c[q]!=null&&(p==0?I=ue=i[q]:J=ae=i[q],g.moveTo(I,J),g.lineTo(ue,ae));g.stroke(),C==1&&g.translate(-N,-N)}function Ju(i){let c=!0;return L.forEach((p,m)=>{if(!p.show)return;let v=x[p.scale];if(v.min==null){p._show&&(c=!1,p._show=!1,$o(!1));return}else p._show||(c=!1,p._show=!0,$o(!1));let w=p.side,S=w%2,{min:T,max:E}=v,[P,N]=Ku(m,T,E,S==0?ee:R);if(N==0)return;let I=v.distr==2,J=p._splits=p.splits(o,m,T,E,P,N,I),ue=v.distr==2?J.map(B=>Wt[B]):J,ae=v.distr==2?Wt[J[1]]-Wt[J[0]]:P,oe=p._values=p.values(o,p.filter(o,ue,m,N,ae),m,N,ae);p._rotate=w==2?p.rotate(o,oe,m,N):0;let q=p._size;p._size=Ut(p.size(o,oe,m,i)),q!=null&&p._size!=q&&(c=!1)}),c}function Qu(i){let c=!0;return si.forEach((p,m)=>{let v=p(o,m,Fn,i);v!=wn[m]&&(c=!1),wn[m]=v}),c}function Zu(){for(let i=0;i<L.length;i++){let c=L[i];if(!c.show||!c._show)continue;let p=c.side,m=p%2,v,w,S=c.stroke(o,i),T=p==0||p==3?-1:1,[E,P]=c._found;if(c.label!=null){let ct=c.labelGap*T,xt=Ve((c._lpos+ct)*fe);ci(c.labelFont[0],S,"center",p==2?"top":ec),g.save(),m==1?(v=w=0,g.translate(xt,Ve(Dt+jt/2)),g.rotate((p==3?-lr:lr)/2)):(v=Ve(yt+$t/2),w=xt);let Un=zc(c.label)?c.label(o,i,E,P):c.label;g.fillText(Un,v,w),g.restore()}if(P==0)continue;let N=x[c.scale],I=m==0?$t:jt,J=m==0?yt:Dt,ue=c._splits,ae=N.distr==2?ue.map(ct=>Wt[ct]):ue,oe=N.distr==2?Wt[ue[1]]-Wt[ue[0]]:E,q=c.ticks,B=c.border,be=q.show?q.size:0,Ae=Ve(be*fe),Ke=Ve((c.alignTo==2?c._size-be-c.gap:c.gap)*fe),he=c._rotate*-lr/180,Le=k(c._pos*fe),bt=(Ae+Ke)*T,at=Le+bt;w=m==0?at:0,v=m==1?at:0;let Ot=c.font[0],Gt=c.align==1?Eo:c.align==2?bs:he>0?Eo:he<0?bs:m==0?"center":p==3?bs:Eo,ln=he||m==1?"middle":p==2?"top":ec;ci(Ot,S,Gt,ln);let St=c.font[1]*c.lineGap,It=ue.map(ct=>k(a(ct,N,I,J))),qt=c._values;for(let ct=0;ct<qt.length;ct++){let xt=qt[ct];if(xt!=null){m==0?v=It[ct]:w=It[ct],xt=""+xt;let Un=xt.indexOf(`
`)==-1?[xt]:xt.split(/\n/gm);for(let ut=0;ut<Un.length;ut++){let Pi=Un[ut];he?(g.save(),g.translate(v,w+ut*St),g.rotate(he),g.fillText(Pi,0,0),g.restore()):g.fillText(Pi,v,w+ut*St)}}}q.show&&Lr(It,q.filter(o,ae,i,P,oe),m,p,Le,Ae,_e(q.width*fe,3),q.stroke(o,i),q.dash,q.cap);let rn=c.grid;rn.show&&Lr(It,rn.filter(o,ae,i,P,oe),m,m==0?2:1,m==0?Dt:yt,m==0?jt:$t,_e(rn.width*fe,3),rn.stroke(o,i),rn.dash,rn.cap),B.show&&Lr([Le],[1],m==0?1:0,m==0?1:2,m==1?Dt:yt,m==1?jt:$t,_e(B.width*fe,3),B.stroke(o,i),B.dash,B.cap)}Ye("drawAxes")}function $o(i){b.forEach((c,p)=>{p>0&&(c._paths=null,i&&(l==1?(c.min=null,c.max=null):c.facets.forEach(m=>{m.min=null,m.max=null})))})}let vl=!1,Pr=!1,Vo=[];function Xu(){Pr=!1;for(let i=0;i<Vo.length;i++)Ye(...Vo[i]);Vo.length=0}function go(){vl||(Lp(mi),vl=!0)}function ef(i,c=!1){vl=!0,Pr=c,i(o),mi(),c&&Vo.length>0&&queueMicrotask(Xu)}o.batch=ef;function mi(){if(vr&&(Wu(),vr=!1),co&&(Hu(),co=!1),pl){if(xe($,Eo,ve),xe($,"top",He),xe($,sl,ee),xe($,il,R),xe(y,Eo,ve),xe(y,"top",He),xe(y,sl,ee),xe(y,il,R),xe(_,sl,dn),xe(_,il,Nn),h.width=Ve(dn*fe),h.height=Ve(Nn*fe),L.forEach(({_el:i,_show:c,_size:p,_pos:m,side:v})=>{if(i!=null)if(c){let w=v===3||v===0?p:0,S=v%2==1;xe(i,S?"left":"top",m-w),xe(i,S?"width":"height",p),xe(i,S?"top":"left",S?He:ve),xe(i,S?"height":"width",S?R:ee),Ls(i,to)}else Mt(i,to)}),$l=ho=br=xr=kr=Tr=Cr=Er=Sr=null,gt=1,jo(!0),ve!=ao||He!=Rn||ee!=en||R!=On){$o(!1);let i=ee/en,c=R/On;if(st&&!In&&F.left>=0){F.left*=i,F.top*=c,_o&&un(_o,Ve(F.left),0,ee,R),vo&&un(vo,0,Ve(F.top),ee,R);for(let p=0;p<Rt.length;p++){let m=Rt[p];m!=null&&(po[p]*=i,mo[p]*=c,un(m,Ut(po[p]),Ut(mo[p]),ee,R))}}if(ye.show&&!ml&&ye.left>=0&&ye.width>0){ye.left*=i,ye.width*=i,ye.top*=c,ye.height*=c;for(let p in Hr)xe(bo,p,ye[p])}ao=ve,Rn=He,en=ee,On=R}Ye("setSize"),pl=!1}dn>0&&Nn>0&&(g.clearRect(0,0,h.width,h.height),Ye("drawClear"),W.forEach(i=>i()),Ye("draw")),ye.show&&ml&&(wl(ye),ml=!1),st&&In&&(Vn(null,!0,!1),In=!1),ne.show&&ne.live&&Nt&&(Or(),Nt=!1),u||(u=!0,o.status=1,Ye("ready")),Bo=!1,vl=!1}o.redraw=(i,c)=>{co=c||!1,i!==!1?bn(O,M.min,M.max):go()};function Dr(i,c){let p=x[i];if(p.from==null){if(Qe==0){let m=p.range(o,c.min,c.max,i);c.min=m[0],c.max=m[1]}if(c.min>c.max){let m=c.min;c.min=c.max,c.max=m}if(Qe>1&&c.min!=null&&c.max!=null&&c.max-c.min<1e-16)return;i==O&&p.distr==2&&Qe>0&&(c.min=Qt(c.min,t[0]),c.max=Qt(c.max,t[0]),c.min==c.max&&c.max++),z[i]=c,vr=!0,go()}}o.setScale=Dr;let Nr,Rr,_o,vo,hi,$i,wo,yo,gi,_i,we,Ce,yn=!1,Ze=F.drag,Ge=Ze.x,qe=Ze.y;st&&(F.x&&(Nr=Vt(tp,y)),F.y&&(Rr=Vt(np,y)),M.ori==0?(_o=Nr,vo=Rr):(_o=Rr,vo=Nr),we=F.left,Ce=F.top);let ye=o.select=Oe({show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),bo=ye.show?Vt(ep,ye.over?y:$):null;function wl(i,c){if(ye.show){for(let p in i)ye[p]=i[p],p in Hr&&xe(bo,p,i[p]);c!==!1&&Ye("setSelect")}}o.setSelect=wl;function tf(i){if(b[i].show)Ie&&Ls(Ee[i],to);else if(Ie&&Mt(Ee[i],to),st){let p=fo?Rt[0]:Rt[i];p!=null&&un(p,-10,-10,ee,R)}}function bn(i,c,p){Dr(i,{min:c,max:p})}function nn(i,c,p,m){c.focus!=null&&sf(i),c.show!=null&&b.forEach((v,w)=>{w>0&&(i==w||i==null)&&(v.show=c.show,tf(w),l==2?(bn(v.facets[0].scale,null,null),bn(v.facets[1].scale,null,null)):bn(v.scale,null,null),go())}),p!==!1&&Ye("setSeries",i,c),m&&Wo("setSeries",o,i,c)}o.setSeries=nn;function nf(i,c){Oe(Q[i],c)}function of(i,c){i.fill=le(i.fill||null),i.dir=ce(i.dir,-1),c=c??Q.length,Q.splice(c,0,i)}function lf(i){i==null?Q.length=0:Q.splice(i,1)}o.addBand=of,o.setBand=nf,o.delBand=lf;function rf(i,c){b[i].alpha=c,st&&Rt[i]!=null&&(Rt[i].style.opacity=c),Ie&&Ee[i]&&(Ee[i].style.opacity=c)}let pn,Sn,Bn,So={focus:!0};function sf(i){if(i!=Bn){let c=i==null,p=tn.alpha!=1;b.forEach((m,v)=>{if(l==1||v>0){let w=c||v==0||v==i;m._focus=c?null:w,p&&rf(v,w?1:tn.alpha)}}),Bn=i,p&&go()}}Ie&&uo&&it(lc,de,i=>{F._lock||(Hn(i),Bn!=null&&nn(null,So,!0,Ne.setSeries))});function on(i,c,p){let m=x[c];p&&(i=i/fe-(m.ori==1?He:ve));let v=ee;m.ori==1&&(v=R,i=v-i),m.dir==-1&&(i=v-i);let w=m._min,S=m._max,T=i/v,E=w+(S-w)*T,P=m.distr;return P==3?Lo(10,E):P==4?vp(E,m.asinh):P==100?m.bwd(E):E}function af(i,c){let p=on(i,O,c);return Qt(p,t[0],je,We)}o.valToIdx=i=>Qt(i,t[0]),o.posToIdx=af,o.posToVal=on,o.valToPos=(i,c,p)=>x[c].ori==0?r(i,x[c],p?$t:ee,p?yt:0):s(i,x[c],p?jt:R,p?Dt:0),o.setCursor=(i,c,p)=>{we=i.left,Ce=i.top,Vn(null,c,p)};function vi(i,c){xe(bo,Eo,ye.left=i),xe(bo,sl,ye.width=c)}function wi(i,c){xe(bo,"top",ye.top=i),xe(bo,il,ye.height=c)}let Uo=M.ori==0?vi:wi,zo=M.ori==1?vi:wi;function cf(){if(Ie&&ne.live)for(let i=l==2?1:0;i<b.length;i++){if(i==0&&Pt)continue;let c=ne.values[i],p=0;for(let m in c)Xt[i][p++].firstChild.nodeValue=c[m]}}function Or(i,c){if(i!=null&&(i.idxs?i.idxs.forEach((p,m)=>{me[m]=p}):Sp(i.idx)||me.fill(i.idx),ne.idx=me[0]),Ie&&ne.live){for(let p=0;p<b.length;p++)(p>0||l==1&&!Pt)&&uf(p,me[p]);cf()}Nt=!1,c!==!1&&Ye("setLegend")}o.setLegend=Or;function uf(i,c){let p=b[i],m=i==0&&G==2?Wt:t[i],v;Pt?v=p.values(o,i,c)??vn:(v=p.value(o,c==null?null:m[c],i,c),v=v==null?vn:{_:v}),ne.values[i]=v}function Vn(i,c,p){gi=we,_i=Ce,[we,Ce]=F.move(o,we,Ce),F.left=we,F.top=Ce,st&&(_o&&un(_o,Ve(we),0,ee,R),vo&&un(vo,0,Ve(Ce),ee,R));let m,v=je>We;pn=ge,Sn=null;let w=M.ori==0?ee:R,S=M.ori==1?ee:R;if(we<0||Qe==0||v){m=F.idx=null;for(let T=0;T<b.length;T++){let E=Rt[T];E!=null&&un(E,-10,-10,ee,R)}uo&&nn(null,So,!0,i==null&&Ne.setSeries),ne.live&&(me.fill(m),Nt=!0)}else{let T,E,P;l==1&&(T=M.ori==0?we:Ce,E=on(T,O),m=F.idx=Qt(E,t[0],je,We),P=D(t[0][m],M,w,0));let N=-10,I=-10,J=0,ue=0,ae=!0,oe="",q="";for(let B=l==2?1:0;B<b.length;B++){let be=b[B],Ae=me[B],Ke=Ae==null?null:l==1?t[B][Ae]:t[B][1][Ae],he=F.dataIdx(o,B,m,E),Le=he==null?null:l==1?t[B][he]:t[B][1][he];if(Nt=Nt||Le!=Ke||he!=Ae,me[B]=he,B>0&&be.show){let bt=he==null?-10:he==m?P:D(l==1?t[0][he]:t[B][0][he],M,w,0),at=Le==null?-10:K(Le,l==1?x[be.scale]:x[be.facets[1].scale],S,0);if(uo&&Le!=null){let Ot=M.ori==1?we:Ce,Gt=Ue(tn.dist(o,B,he,at,Ot));if(Gt<pn){let ln=tn.bias;if(ln!=0){let St=on(Ot,be.scale),It=Le>=0?1:-1,qt=St>=0?1:-1;qt==It&&(qt==1?ln==1?Le>=St:Le<=St:ln==1?Le<=St:Le>=St)&&(pn=Gt,Sn=B)}else pn=Gt,Sn=B}}if(Nt||fo){let Ot,Gt;M.ori==0?(Ot=bt,Gt=at):(Ot=at,Gt=bt);let ln,St,It,qt,rn,ct,xt=!0,Un=nt.bbox;if(Un!=null){xt=!1;let ut=Un(o,B);It=ut.left,qt=ut.top,ln=ut.width,St=ut.height}else It=Ot,qt=Gt,ln=St=nt.size(o,B);if(ct=nt.fill(o,B),rn=nt.stroke(o,B),fo)B==Sn&&pn<=tn.prox&&(N=It,I=qt,J=ln,ue=St,ae=xt,oe=ct,q=rn);else{let ut=Rt[B];ut!=null&&(po[B]=It,mo[B]=qt,fc(ut,ln,St,xt),cc(ut,ct,rn),un(ut,Ut(It),Ut(qt),ee,R))}}}}if(fo){let B=tn.prox,be=Bn==null?pn<=B:pn>B||Sn!=Bn;if(Nt||be){let Ae=Rt[0];Ae!=null&&(po[0]=N,mo[0]=I,fc(Ae,J,ue,ae),cc(Ae,oe,q),un(Ae,Ut(N),Ut(I),ee,R))}}}if(ye.show&&yn)if(i!=null){let[T,E]=Ne.scales,[P,N]=Ne.match,[I,J]=i.cursor.sync.scales,ue=i.cursor.drag;if(Ge=ue._x,qe=ue._y,Ge||qe){let{left:ae,top:oe,width:q,height:B}=i.select,be=i.scales[I].ori,Ae=i.posToVal,Ke,he,Le,bt,at,Ot=T!=null&&P(T,I),Gt=E!=null&&N(E,J);Ot&&Ge?(be==0?(Ke=ae,he=q):(Ke=oe,he=B),Le=x[T],bt=D(Ae(Ke,I),Le,w,0),at=D(Ae(Ke+he,I),Le,w,0),Uo(Zt(bt,at),Ue(at-bt))):Uo(0,w),Gt&&qe?(be==1?(Ke=ae,he=q):(Ke=oe,he=B),Le=x[E],bt=K(Ae(Ke,J),Le,S,0),at=K(Ae(Ke+he,J),Le,S,0),zo(Zt(bt,at),Ue(at-bt))):zo(0,S)}else Fr()}else{let T=Ue(gi-hi),E=Ue(_i-$i);if(M.ori==1){let J=T;T=E,E=J}Ge=Ze.x&&T>=Ze.dist,qe=Ze.y&&E>=Ze.dist;let P=Ze.uni;P!=null?Ge&&qe&&(Ge=T>=P,qe=E>=P,!Ge&&!qe&&(E>T?qe=!0:Ge=!0)):Ze.x&&Ze.y&&(Ge||qe)&&(Ge=qe=!0);let N,I;Ge&&(M.ori==0?(N=wo,I=we):(N=yo,I=Ce),Uo(Zt(N,I),Ue(I-N)),qe||zo(0,S)),qe&&(M.ori==1?(N=wo,I=we):(N=yo,I=Ce),zo(Zt(N,I),Ue(I-N)),Ge||Uo(0,w)),!Ge&&!qe&&(Uo(0,0),zo(0,0))}if(Ze._x=Ge,Ze._y=qe,i==null){if(p){if(Li!=null){let[T,E]=Ne.scales;Ne.values[0]=T!=null?on(M.ori==0?we:Ce,T):null,Ne.values[1]=E!=null?on(M.ori==1?we:Ce,E):null}Wo(Ss,o,we,Ce,ee,R,m)}if(uo){let T=p&&Ne.setSeries,E=tn.prox;Bn==null?pn<=E&&nn(Sn,So,!0,T):pn>E?nn(null,So,!0,T):Sn!=Bn&&nn(Sn,So,!0,T)}}Nt&&(ne.idx=m,Or()),c!==!1&&Ye("setCursor")}let xn=null;Object.defineProperty(o,"rect",{get(){return xn==null&&jo(!1),xn}});function jo(i=!1){i?xn=null:(xn=y.getBoundingClientRect(),Ye("syncRect",xn))}function yi(i,c,p,m,v,w,S){F._lock||yn&&i!=null&&i.movementX==0&&i.movementY==0||(Ir(i,c,p,m,v,w,S,!1,i!=null),i!=null?Vn(null,!0,!0):Vn(c,!0,!1))}function Ir(i,c,p,m,v,w,S,T,E){if(xn==null&&jo(!1),Hn(i),i!=null)p=i.clientX-xn.left,m=i.clientY-xn.top;else{if(p<0||m<0){we=-10,Ce=-10;return}let[P,N]=Ne.scales,I=c.cursor.sync,[J,ue]=I.values,[ae,oe]=I.scales,[q,B]=Ne.match,be=c.axes[0].side%2==1,Ae=M.ori==0?ee:R,Ke=M.ori==1?ee:R,he=be?w:v,Le=be?v:w,bt=be?m:p,at=be?p:m;if(ae!=null?p=q(P,ae)?a(J,x[P],Ae,0):-10:p=Ae*(bt/he),oe!=null?m=B(N,oe)?a(ue,x[N],Ke,0):-10:m=Ke*(at/Le),M.ori==1){let Ot=p;p=m,m=Ot}}E&&(c==null||c.cursor.event.type==Ss)&&((p<=1||p>=ee-1)&&(p=Xn(p,ee)),(m<=1||m>=R-1)&&(m=Xn(m,R))),T?(hi=p,$i=m,[wo,yo]=F.move(o,p,m)):(we=p,Ce=m)}let Hr={width:0,height:0,left:0,top:0};function Fr(){wl(Hr,!1)}let bi,Si,xi,ki;function Ti(i,c,p,m,v,w,S){yn=!0,Ge=qe=Ze._x=Ze._y=!1,Ir(i,c,p,m,v,w,S,!0,!1),i!=null&&(it(xs,Ms,Ci,!1),Wo(nc,o,wo,yo,ee,R,null));let{left:T,top:E,width:P,height:N}=ye;bi=T,Si=E,xi=P,ki=N}function Ci(i,c,p,m,v,w,S){yn=Ze._x=Ze._y=!1,Ir(i,c,p,m,v,w,S,!1,!0);let{left:T,top:E,width:P,height:N}=ye,I=P>0||N>0,J=bi!=T||Si!=E||xi!=P||ki!=N;if(I&&J&&wl(ye),Ze.setScale&&I&&J){let ue=T,ae=P,oe=E,q=N;if(M.ori==1&&(ue=E,ae=N,oe=T,q=P),Ge&&bn(O,on(ue,O),on(ue+ae,O)),qe)for(let B in x){let be=x[B];B!=O&&be.from==null&&be.min!=ge&&bn(B,on(oe+q,B),on(oe,B))}Fr()}else F.lock&&(F._lock=!F._lock,Vn(c,!0,i!=null));i!=null&&(io(xs,Ms),Wo(xs,o,we,Ce,ee,R,null))}function ff(i,c,p,m,v,w,S){if(F._lock)return;Hn(i);let T=yn;if(yn){let E=!0,P=!0,N=10,I,J;M.ori==0?(I=Ge,J=qe):(I=qe,J=Ge),I&&J&&(E=we<=N||we>=ee-N,P=Ce<=N||Ce>=R-N),I&&E&&(we=we<wo?0:ee),J&&P&&(Ce=Ce<yo?0:R),Vn(null,!0,!0),yn=!1}we=-10,Ce=-10,me.fill(null),Vn(null,!0,!0),T&&(yn=T)}function Ei(i,c,p,m,v,w,S){F._lock||(Hn(i),yr(),Fr(),i!=null&&Wo(rc,o,we,Ce,ee,R,null))}function Mi(){L.forEach(Fm),wr(o.width,o.height,!0)}no(rr,Ao,Mi);let xo={};xo.mousedown=Ti,xo.mousemove=yi,xo.mouseup=Ci,xo.dblclick=Ei,xo.setSeries=(i,c,p,m)=>{let v=Ne.match[2];p=v(o,c,p),p!=-1&&nn(p,m,!0,!1)},st&&(it(nc,y,Ti),it(Ss,y,yi),it(oc,y,i=>{Hn(i),jo(!1)}),it(lc,y,ff),it(rc,y,Ei),Is.add(o),o.syncRect=jo);let yl=o.hooks=e.hooks||{};function Ye(i,c,p){Pr?Vo.push([i,c,p]):i in yl&&yl[i].forEach(m=>{m.call(null,o,c,p)})}(e.plugins||[]).forEach(i=>{for(let c in i.hooks)yl[c]=(yl[c]||[]).concat(i.hooks[c])});let Ai=(i,c,p)=>p,Ne=Oe({key:null,setSeries:!1,filters:{pub:$c,sub:$c},scales:[O,b[1]?b[1].scale:null],match:[gc,gc,Ai],values:[null,null]},F.sync);Ne.match.length==2&&Ne.match.push(Ai),F.sync=Ne;let Li=Ne.key,Br=pu(Li);function Wo(i,c,p,m,v,w,S){Ne.filters.pub(i,c,p,m,v,w,S)&&Br.pub(i,c,p,m,v,w,S)}Br.sub(o);function df(i,c,p,m,v,w,S){Ne.filters.sub(i,c,p,m,v,w,S)&&xo[i](null,c,p,m,v,w,S)}o.pub=df;function pf(){Br.unsub(o),Is.delete(o),Dn.clear(),Ps(rr,Ao,Mi),d.remove(),de?.remove(),Ye("destroy")}o.destroy=pf;function Vr(){Ye("init",e,t),ii(t||e.data,!1),z[O]?Dr(O,z[O]):yr(),ml=ye.show&&(ye.width>0||ye.height>0),In=Nt=!0,wr(e.width,e.height)}return b.forEach(ri),L.forEach(ju),n?n instanceof HTMLElement?(n.appendChild(d),Vr()):n(o,Vr):Vr(),o}ze.assign=Oe;ze.fmtNum=js;ze.rangeNum=sr;ze.rangeLog=cr;ze.rangeAsinh=Us;ze.orient=lo;ze.pxRatio=fe;ze.join=Ap;ze.fmtDate=Gs,ze.tzDate=Vp;ze.sync=pu;{ze.addGap=Sm,ze.clipGaps=dr;let e=ze.paths={points:vu};e.linear=yu,e.stepped=Tm,e.bars=Cm,e.spline=Mm}var Pn=["handled","deferred","failed","rejected"],Bm=170,$r=24,Vm=3,Um="12px system-ui, sans-serif";function ku({start:e,series:t}){let[n,o]=Y(null),l=a=>Date.parse(e)+a*6e4,r=a=>n===null?_t(t[a]):t[a][n],s=Pn.every(a=>_t(t[a])===0);return f`<div class="chart">
    <dl class="stats">
      ${Pn.map(a=>f`<div><dt><span class="swatch ${a}" />${a}</dt><dd>${V(r(a))}</dd></div>`)}
    </dl>
    <p class="note">
      ${n===null?"Outcomes per minute":`Outcomes at ${Rl(l(n))}`}
      ${s&&": none in the last hour"}
    </p>
    <${jm} series=${t} timeOf=${l} onPoint=${o} />
    <${zm} deployments=${t.deployments} timeOf=${l} />
  </div>`}function Tu({series:e}){if(!e)return f`<svg class="sparkline" aria-hidden="true" />`;let t=Eu(e),n=($r-2)/Math.max(1,...t.flat()),o=(s,a)=>s?`M${a+.5} ${$r}v${-Math.max(1,s*n)}`:"",l=e.deployments.map(({minute:s})=>`M${s+.5} 0V${$r}`),r=Pn.map((s,a)=>f`<path class=${s} d=${t[a].map(o).join("")} />`);return f`<svg
    class="sparkline"
    viewBox="0 0 ${e.handled.length} ${$r}"
    preserveAspectRatio="none"
    role="img"
    aria-label=${Cu(e)}
  >
    ${r.reverse()}
    <path class="deployment" d=${l.join("")} />
  </svg>`}function Cu(e){return`Last hour: ${Pn.map(n=>`${V(_t(e[n]))} ${n}`).join(", ")}, ${Me(e.deployments.length,"deployment")}`}function Eu(e){let t=e.handled.map(()=>0),n=(o,l)=>o>0?t[l]+=o:null;return Pn.map(o=>e[o].map(n))}function zm({deployments:e,timeOf:t}){if(e.length===0)return null;let n=e.toSorted((l,r)=>r.minute-l.minute).slice(0,Vm),o=e.length-n.length;return f`<ul class="deployments" aria-label="Deployments">
    ${n.map(({minute:l,handler:r,version:s})=>f`<li>
        <span class="swatch deployment" />
        <${an} name=${r} /> <${tt} digest=${s} />
        ${` deployed at ${Rl(t(l))}`}
      </li>`)}
    ${o>0&&f`<li>and ${Me(o,"earlier deployment")}</li>`}
  </ul>`}function jm({series:e,timeOf:t,onPoint:n}){let o=dt(),l=dt(),r=dt();return r.current=e.deployments,et(()=>{let s=()=>({width:o.current.clientWidth,height:Bm});l.current=new ze({...s(),...Wm(r,n)},null,o.current);let a=new ResizeObserver(()=>l.current.setSize(s()));a.observe(o.current);let u=matchMedia("(prefers-color-scheme: dark)");return u.onchange=()=>l.current.redraw(),()=>{a.disconnect(),u.onchange=null,l.current.destroy()}},[]),et(()=>{let s=e.handled.map((a,u)=>t(u)/1e3);l.current.setData([s,...Eu(e).reverse()])},[e]),f`<div class="plot" ref=${o} role="img" aria-label=${Cu(e)} />`}function gr(e){return()=>getComputedStyle(document.documentElement).getPropertyValue(`--${e}`)}function Wm(e,t){let n={stroke:gr("muted"),font:Um,ticks:{show:!1}},o={paths:ze.paths.bars({size:[.72]}),width:0,points:{show:!1}},l=Array.from({length:10},(r,s)=>[1,2,5].map(a=>a*10**s));return{padding:[10,12,0,0],legend:{show:!1},cursor:{y:!1,points:{show:!1},drag:{x:!1,y:!1}},scales:{x:{range:(r,s,a)=>[s-30,a+30]},y:{range:(r,s,a)=>[0,Math.max(4,a*1.05)]}},axes:[{...n,size:28,space:70,grid:{show:!1},values:(r,s)=>s.map(a=>Rl(a*1e3))},{...n,size:44,incrs:l.flat(),grid:{stroke:gr("border"),width:1},values:(r,s)=>s.map(ua)}],series:[{},...Pn.map(r=>({...o,fill:gr(r)})).reverse()],hooks:{setCursor:[r=>t(r.cursor.idx??null)],draw:[r=>e.current.forEach(({minute:s})=>Gm(r,s))]}}}function Gm(e,t){let{ctx:n,bbox:o}=e,l=e.valToPos(e.data[0][t],"x",!0),r=ze.pxRatio;n.save(),n.fillStyle=gr("text")(),n.fillRect(l-r/2,o.top,r,o.height),n.beginPath(),n.arc(l,o.top,3*r,0,2*Math.PI),n.fill(),n.restore()}var qm=1e4;function Xs(e){let t=e&&Tt("v1/activity",{subscriptions:e.join(",")});return Re(t,{intervalMs:qm,keepsData:!0})}function _r({subscriptions:e}){let t=d=>!d.healthy+!Co(d),n=e.toSorted((d,h)=>t(h)-t(d)),o=d=>[d.name,d.handler,d.condition],{rows:l,pager:r,search:s}=Gl(n,"subscriptions",o),a=Xs(l.length>0?l.map(d=>d.name).sort():null);if(e.length===0)return f`<${De} title="Subscriptions">
      <${Be} title="No subscriptions">The operator adds them to the configuration file.<//>
    <//>`;let u=(e.length>1||s.value)&&f`<${Mn} ...${s} />`;return f`<${De} title="Subscriptions" tools=${u}>
    ${l.length===0?f`<${Be} title="No subscription matches" />`:f`<${rt}
            label="Subscriptions"
            columns=${Ym(a.data)}
            rows=${l}
            rowKey=${d=>d.name}
          />`}
    ${r}
    <div class="card-footer">
      <p class="note">
        The counts start at 0 when a host starts. Waiting is measured about once a minute.
      </p>
      <${cn} needs="operate" action="Pausing and resuming" />
    </div>
  <//>`}function Ym(e){let t=n=>({title:Bt(n),kind:"number",cell:o=>f`<${Yt} value=${o[n]} />`});return[{title:"Subscription",kind:"main",cell:n=>f`<${Km} subscription=${n} />`},{title:"State",cell:n=>f`<${Jm} subscription=${n} />`},{title:"Rate",kind:"number",cell:n=>Ol(n.messages_per_second)},...[...Pn,"waiting"].map(t),{title:"Last hour",kind:"trend",cell:n=>f`<${Tu} series=${Xl(e,n.name)} />`},{title:"Action",kind:"control",cell:n=>f`<${ei} subscription=${n} />`}]}function Km({subscription:{name:e,handler:t}}){return f`<${H} value=${e} max=${140} />
    <div class="secondary"><${an} name=${t} /></div>`}function Jm({subscription:e}){let{healthy:t,condition:n,problem:o}=e,l=Co(e)?"ok":t?"warning":"error";return f`<${sn} level=${l}>${n}<//>
    ${o&&f`<div class="secondary problem">
        <${H} value=${o} max=${80} />
      </div>`}`}function ei({subscription:e}){let[{isBusy:t,failure:n},o]=Y({}),{name:l}=e,[r,s]=vs(e)?["resume","DELETE"]:["pause","PUT"],a=`${Bt(r)} ${l}`,u=lt(r,{},[l]);async function d(){o({isBusy:!0});try{await Ft(s,kt`v1/subscriptions/${l}/pause`),o({})}catch(g){o({failure:{error:g,title:`Can't ${r} ${l}`,equivalent:u}})}$n()}let h=()=>o({});return f`
    <${Z}
      kind="small"
      needs="operate"
      label=${a}
      hint=${u}
      isDisabled=${t}
      onClick=${d}
    >
      ${Bt(r)}
    <//>
    ${n&&f`<${Qn} title=${n.title} onClose=${h}>
        <${Pe} error=${n.error} />
        <${ot} text=${n.equivalent} />
        <div class="dialog-actions"><${Z} onClick=${h}>Close<//></div>
      <//>`}
  `}var Qm=[{title:"Limit",kind:"main",cell:e=>e.name},{title:"Allowed",cell:({allowed:e})=>e==="none"?"no limit":e},{title:"Used",kind:"long",cell:e=>f`<${th} ...${e} />`},{title:"Times exceeded",kind:"number",cell:e=>f`<${Yt} value=${e.trips} />`}];function Mu({name:e,isShared:t}){let n=Re(Tn(e),{intervalMs:Kn}),o=Re(kt`v1/tenants/${e.split("/")[0]}`,{intervalMs:Kn});return f`<${De} title="Usage and limits" tools=${f`<span class="muted">${t?"On this host only, since it started":"Since the host started"}</span>`}>
    ${o.data?.throttled&&f`<${Se} level="warning">The tenant is throttled, because its calls wait too long.<//>`}
    <${vt} result=${n} what="the usage">
      ${r=>f`<${Zm} handler=${r} tenant=${o.data} />`}
    <//>
  <//>`}function Zm({handler:e,tenant:t}){let{usage:n,grants:o}=e,l=[["calls",V(n.calls)],["faults",V(_t(Object.values(n.faults)))],["processor time",`${V(n.cpu_seconds)} s`],["instances",V(n.instances)]],r=[...Xm(e),...t?eh(t):[]];return f`
    <${Jn} kind="stats" rows=${l} />
    <${rt} label="Limits" columns=${Qm} rows=${r} rowKey=${s=>s.name} />
    <p class="card-footer note">Grants: <${H} value=${o.join(", ")||"none"} /></p>
  `}function Xm({limits:e,usage:t}){let n=l=>({allowed:e[l],trips:t.limit_trips[l]??0}),o=1e3*t.cpu_seconds/Math.max(1,t.calls);return[{name:"Memory of an instance",...n("memory"),used:`${Cn(t.memory_peak_bytes)} at most`,share:t.memory_peak_bytes/da(e.memory??"")},{name:"Processor time of a call",...n("cpu"),used:`${o.toFixed(2)} ms on average`},{name:"Duration of a call",...n("deadline")},{name:"Concurrent calls",allowed:e.concurrency,used:`${Me(t.instances_peak,"instance")} at most`}]}function eh({limits:e,usage:t,running:n,waiting:o}){return[{name:"Concurrent calls of the tenant",allowed:e.concurrency,used:`${V(n)} now, ${V(o)} waiting`,share:n/e.concurrency},{name:"Message rate of the tenant",allowed:e.messages_rate},{name:"Log rate of the tenant",allowed:e.log_rate,used:`${Me(t.log_dropped,"line")} dropped`}]}function th({name:e,used:t,share:n}){return t?f`<div class="used">
    ${Number.isFinite(n)&&f`<progress class=${n>=.9?"high":""} aria-label=${e} value=${n} />`}
    ${t}
  </div>`:f`<${Yt} />`}var nh=["deploy","rollback","canary-promoted"],oh=10,lh=6e5;function Au({name:e}){let t=Re(`${Tn(e)}/versions`),n=Re(`${Tn(e)}/rollout`),[o,l]=Y(null),{desired:r,entries:s}=t.data??{};return f`
    ${r?.canary&&f`<${ah}
        desired=${r}
        entries=${s}
        counts=${n.data?.canary}
        onEnd=${()=>l(r.active)}
      />`}
    <${De} title="Versions" tools=${r?.active&&f`<${rh} rollout=${n} />`}>
      <${sh} rollout=${n.data} />
      <${vt} result=${t} what="the versions">
        ${a=>f`<${ih} name=${e} ...${a} onRollBack=${l} />`}
      <//>
    <//>
    ${o&&f`<${ch}
        name=${e}
        digest=${o}
        history=${t.data}
        onClose=${()=>l(null)}
      />`}
  `}function Lu(e){return e.findLast(t=>nh.includes(t.kind))}function rh({rollout:{data:e,error:t}}){if(!e||t)return t&&f`<span class="muted">The rollout is unknown</span>`;let n=e.hosts.filter(l=>l.state==="running").length,o=e.has_all_hosts?"":"; other hosts may be missing";return f`<span class="muted">
    Runs on ${n} of ${Me(e.hosts.length,"host")}${o}
  </span>`}function sh({rollout:e}){if(!e?.desired.active)return null;let t=e.hosts.filter(o=>o.state!=="running"),n=[...t.map(({name:o,problem:l})=>`${o}: ${l??"hasn't loaded it yet"}`),...e.silent_hosts.map(o=>`${o} is silent, and may run an earlier version`)];return n.length===0?null:f`<${Se} level=${t.some(o=>o.state==="failed")?"error":"info"}>
    ${n.map(o=>f`<p><${H} value=${o} max=${300} /></p>`)}
  <//>`}function ih({name:e,desired:t,entries:n,onRollBack:o}){let{rows:l,pager:r}=Kt(n.toReversed(),"versions",oh);return n.length===0?f`<${Be} title="No versions yet">Its messages wait for the first deployment.<//>
      <div class="card-footer"><${ot} text=${lt("deploy",{handler:e})} /></div>`:f`
    <${rt} label="Versions" columns=${[{title:"Version",kind:"main id",cell:d=>f`<${tt} digest=${d.digest} />`},{title:"Number",kind:"number",cell:d=>d.number},{title:"Time",cell:d=>f`<${pt} value=${d.at} />`},{title:"Author",kind:"name",cell:d=>f`<${H} value=${d.author} />`},{title:"Change",kind:"long",cell:({kind:d,error:h})=>f`${d.replaceAll("-"," ")}
    ${h&&f`<div class="secondary">
        <${H} value=${h.split(`
`)[0]} max=${200} />
      </div>`}`},{title:"State or action",kind:"control",cell:d=>{if(d===Lu(n))return f`<${sn} level="ok">active<//>`;if(t.canary&&d.number===t.number)return f`<${sn} level="info">canary<//>`;if(d.digest===t.active||d.digest===t.canary?.digest)return null;let h=`Roll back to ${Yn(d.digest)}`;return f`<${Z}
      kind="small"
      needs="deploy"
      label=${h}
      onClick=${()=>o(d.digest)}
    >
      Roll back
    <//>`}}]} rows=${l} rowKey=${d=>d.number} />
    ${r}
    <div class="card-footer"><${cn} needs="deploy" action="Rolling back" /></div>
  `}function ah({desired:{active:e,canary:t},entries:n,counts:o,onEnd:l}){let{percent:r,min_messages:s,min_seconds:a}=t.plan,{succeeded:u=0,failed:d=0,inconclusive:h=0,first_failure:g}=o??{},_=(Date.now()-Date.parse(t.started_at))/1e3,$=Lu(n),y=[["handled",V(u)],["failed",V(d)],["inconclusive",V(h)]],C=`${V(u)} of ${Me(s,"message")}`,k=(b,L,x)=>f`<label class="goal">${b}<progress max=${x||1} value=${x?L:1} /></label>`,A=f`<${Z} kind="small" needs="deploy" onClick=${l}>End canary<//>`;return f`<${De} title="Canary" tools=${A}>
    <div class="comparison">
      <div class="stack tight">
        <h3>Active version <${tt} digest=${e} /></h3>
        <p>
          Gets ${100-r}% of the messages, and each one that the canary doesn't acknowledge.
        </p>
        ${$&&f`<p class="muted">
            Since <${pt} value=${$.at} />, by <${H} value=${$.author} />
          </p>`}
      </div>
      <div class="stack tight">
        <h3>Canary <${tt} digest=${t.digest} /></h3>
        <p>Gets ${r}% of the messages. It is promoted when it has reached both goals.</p>
        ${o&&f`<${Jn} kind="stats" rows=${y} />`}
        ${o&&k(C,u,s)}
        ${k(`${hn(_)} of ${hn(a)}`,_,a)}
        ${g&&f`<${Se} level="warning">
            <strong>First failure:</strong> <${H} value=${g.error} max=${600} />
          <//>`}
      </div>
    </div>
  <//>`}function ch({name:e,digest:t,history:{desired:n,entries:o},onClose:l}){let[{isBusy:r,isDone:s,error:a},u]=Y({}),[d]=Y(t===n.active),h=o.findLast(k=>k.digest===t)?.error,g=a?.isTemporary?"Not confirmed; check the versions":"The host refused it",_=d?"End canary":"Roll back";async function $(){u({isBusy:!0});try{let k={body:{version:t},timeoutMs:lh};await Ft("POST",`${Tn(e)}/rollback`,k),u({isDone:!0})}catch(k){u({error:k})}$n()}let y=f`<${tt} digest=${t} />`,C=d?`End the canary of ${e}`:`Roll back ${e}`;return s?f`<${Qn} title=${C} onClose=${l}>
      <p class="lead" role="status">
        <${En} level="ok" /><span>Version ${y} is active.</span>
      </p>
      <p class="muted">The list of versions shows how many hosts run it.</p>
      <div class="dialog-actions"><${Z} onClick=${l}>Close<//></div>
    <//>`:f`<${Qn} title=${C} onClose=${l}>
    <p>
      ${t===n.active?f`Version ${y} gets all messages.`:f`Version ${y} replaces <${tt} digest=${n.active} /> on all hosts.`}
      ${n.canary&&" The canary ends."}
      ${" Running calls finish first. Settings and secrets stay the same."}
    </p>
    ${h&&f`<${Se} level="warning">
        This version failed as a canary: <${H} value=${h} max=${300} />
      <//>`}
    <${Pe} error=${a} title=${g} />
    ${r&&f`<p role="status">The host checks the version…</p>`}
    <${ot} text=${lt("rollback",{handler:e},[Yn(t)])} />
    <div class="dialog-actions">
      <${Z} onClick=${l}>${r?"Close":"Cancel"}<//>
      <${Z} kind="primary" isDisabled=${r} onClick=${$}>${_}<//>
    </div>
  <//>`}function Pu({name:e,status:t}){let n=t.handlers.find(l=>l.name===e),o=f`<${H} value=${e} max=${140} />`;return f`
    <${Ct}
      title=${n?e:"Unknown handler"}
      heading=${o}
      parents=${[["Handlers",se.handlers]]}
      subtitle=${n&&f`<${uh} handler=${n} />`}
    >
      ${n&&f`<a class="button" href=${se.groups({handler:e})}>Show dead letters</a>`}
    <//>
    ${n?f`<${fh} handler=${n} status=${t} />`:f`<div class="card">
            <${Be} title="Unknown handler">
              This host doesn't have it, or your token can't see it.
            <//>
          </div>`}
  `}function uh({handler:e}){let{digest:t,compiling:n}=e;return f`
    <${ys} handler=${e} />
    ${t&&f` Version <${tt} digest=${t} />`}
    ${n&&f` · compiling <${tt} digest=${n} />`}
  `}function fh({handler:e,status:t}){let{name:n,component:o,problem:l,canary_error:r}=e,s=t.subscriptions.filter(a=>a.handler===n);return f`
    ${l&&f`<${Se} level="error"><${H} value=${l} /><//>`}
    ${r&&f`<${Se} level="warning">
        <strong>The canary was rolled back:</strong> <${H} value=${r} />
      <//>`}
    ${o?f`<${Se}>
            This handler runs the file <code><${H} value=${o} /></code>, so it has no
            history. To deploy or roll back, the operator replaces that file.
          <//>`:f`<${Au} name=${n} />`}
    ${s.length>0&&f`<${_r} subscriptions=${s} />`}
    <${Za} handler=${e} />
    <${Mu} name=${n} isShared=${t.hosts?.length>1} />
  `}var ti=5,dh=25,ph=[{title:"Host",kind:"main",cell:e=>f`<${H} value=${e.name} />`},{title:"State",cell:e=>f`<${wh} host=${e} />`},{title:"Version",cell:e=>f`<${H} value=${e.version} />`},{title:"Configuration",cell:e=>f`<${tt} digest=${e.configuration_digest} />`},{title:"Problems",kind:"long",cell:e=>f`<${yh} host=${e} />`}];function Du({status:e,summary:t}){let{subscriptions:n,hosts:o=[]}=e.data,l=Xs(Ya(n)),r=Ka(t.data),s=mn(()=>qa(e.data,t.data,l.data),[e.data,t.data,l.data]),a=Math.max(1,o.filter(h=>!h.is_silent).length),u=_t(n.map(h=>h.messages_per_second)),d=f`<span class="muted">${Me(a,"host")} · ${Ol(u)}</span>`;return f`
    <${mh}
      total=${s.length}
      level=${s[0]?.level}
      sources=${[e,t,l]}
      isCertain=${r.length===0}
    />
    ${s.length===0&&r.length>0&&f`<${$h} names=${r} />`}
    ${!e.error&&f`<${Pe} error=${t.error} title="Can't check the dead letters" />`}
    ${s.length>0&&f`<${gh} items=${s} />`}
    <${De} title="Last hour" tools=${d}>
      <${vt} result=${l} what="the last hour">
        ${({start:h,total:g})=>f`<${ku} start=${h} series=${g} />`}
      <//>
    <//>
    <${_r} subscriptions=${n} />
    ${o.length>1&&f`<${vh} hosts=${o} />`}
  `}function mh({total:e,level:t,sources:n,isCertain:o}){Hl();let l=hh(e,t,n,o);return Xo(e>0?`(${V(e)}) Overview`:"Overview"),f`<div class="verdict ${l.level}" aria-live="polite">
    <${En} level=${l.level} />
    <h1 tabindex="-1">${l.text}</h1>
  </div>`}function hh(e,t,n,o){return e>0?{level:t,text:`${Me(e,"thing needs","things need")} attention`}:n.every(_a)?{level:"ok",text:o?"Everything is all right":"No known problems"}:{level:"unknown",text:n.some(r=>r.error)?"The current state is unknown":"Checking\u2026"}}function $h({names:e}){return f`<p class="muted">
    <${H} value=${e.join(", ")} max=${140} /> didn't report a number of dead letters.
    ${" "}<a href=${se.groups()}>A scan finds any that the host doesn't know.</a>
  </p>`}function gh({items:e}){let[t,n]=Y(ti),o=e.length-t;return f`<section class="card" aria-label="Needs attention">
    <ul class="rows">
      ${e.slice(0,t).map(l=>f`<${_h} key=${l.key} item=${l} />`)}
    </ul>
    ${o>0&&f`<div class="pager">
        <span class="grow muted">and ${V(o)} more</span>
        <${Z} kind="small" onClick=${()=>n(t+dh)}>Show more<//>
      </div>`}
  </section>`}function _h({item:{level:e,subject:t,text:n,detail:o,link:l,command:r,resume:s}}){return f`<li>
    <${En} level=${e} />
    <p class="grow">
      <strong><${H} value=${t} max=${140} /></strong> ${n}
      ${o&&f`: <span class="muted"><${H} value=${o} max=${300} /></span>`}
    </p>
    ${l&&f`<a class="button small" href=${l.href}>${l.label}</a>`}
    ${r&&f`<${ot} text=${r} />`}
    ${s&&f`<${ei} subscription=${s} />`}
  </li>`}function vh({hosts:e}){let{rows:t,pager:n}=Kt(e,"hosts");return f`<${De} title="Hosts">
    <${rt} label="Hosts" columns=${ph} rows=${t} rowKey=${l=>e.indexOf(l)} />
    ${n}
  <//>`}function wh({host:e}){return e.is_silent?f`<${sn} level="error">silent for ${hn(e.last_seen_seconds)}<//>`:f`<${sn} level="ok">running<//>
    ${e.is_this_host&&f` <span class="muted">this host</span>`}`}function yh({host:{problems:e}}){if(e.length===0)return f`<span class="muted">none</span>`;let t=({text:o})=>f`<p><${H} value=${o} max=${300} /></p>`,n=e.length-ti;return f`
    ${e.slice(0,ti).map(t)}
    ${n>0&&f`<p class="muted">and ${V(n)} more</p>`}
  `}var Nu="The host doesn't accept this token.";function Ru({reason:e}){let[t,n]=Y({}),o=t.problem??e;async function l(r){r.preventDefault();let s=r.target.elements.token.value.trim();if(!/^[ -~]+$/.test(s))return n({problem:Nu});n({isBusy:!0});try{await Ft("GET","v1/caller",{token:s}),Dl(s)}catch(a){n({problem:a.status===401?Nu:a.message})}}return f`<${Ou} title="Sign in">
    <${Pe} error=${o&&{message:o}} />
    <p>Run this command to sign in:</p>
    <${ot} text="pumphouse ui" />
    <form onSubmit=${l}>
      <p>Or paste a token. Only this tab keeps it.</p>
      <label class="field">
        Token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <${Z} type="submit" kind="primary" isDisabled=${t.isBusy}>Sign in<//>
    </form>
  <//>`}function ni({error:e}){return f`<${Ou} title="Connecting…" kind=${e?"":"loading"}>
    ${e&&f`<${Pe} error=${e} />
      <p>The page keeps trying.</p>
      <${Z} onClick=${()=>Gn()}>Sign out<//>`}
  <//>`}function Ou({title:e,kind:t="",children:n}){return Xo(e),f`<main class="panel ${t}">
    <span class="brand"><img src="ui/icon.svg" alt="" width="28" height="28" />Pumphouse</span>
    <div class="card">
      <h1 tabindex="-1">${e}</h1>
      ${n}
    </div>
  </main>`}var bh="This link has expired or was already used. Run the command again.";function Sh(){let{token:e,reason:t}=ia();return xh()?f`<${ni} />`:e?f`<${kh} key=${e} />`:f`<${Ru} reason=${t} />`}function xh(){let[e,t]=Y(ss);return et(()=>{addEventListener("hashchange",()=>{let n=ss();n!==null&&t(n)})},[]),et(()=>{if(e===null)return;let n=o=>o.status===401?bh:`Can't sign in: ${o.message}`;Ft("POST","v1/sign-in",{body:{code:e},token:null}).then(({token:o})=>Dl(o),o=>{Ko()||Gn(n(o))}).finally(()=>t(null))},[e]),e!==null}function kh(){let e=Re("v1/caller",{intervalMs:null}),t=Re("status"),n=Re("v1/dead-letters/summary",{intervalMs:Kn}),o=va(),l=!!(e.data&&t.data);return Th(o.path),l?f`<${ts.Provider} value=${e.data}>
    <${Ch} caller=${e.data} section=${o.segments[0]} total=${n.data?.total} />
    <main class=${t.error?"stale":""}>
      ${t.error&&f`<${Eh} status=${t} />`}
      <${Mh} key=${o.path} route=${o} status=${t} summary=${n} />
    </main>
  <//>`:f`<${ni} error=${e.error??t.error} />`}function Th(e){let t=dt(e);ft(()=>{t.current!==e&&(t.current=e,scrollTo(0,0),qn())},[e])}function Ch({caller:e,section:t,total:n}){let o=r=>t===r?"page":void 0,l=r=>{r.preventDefault(),qn()};return f`<header>
    <a class="skip button" href=${location.hash||se.overview} onClick=${l}>
      Skip to content
    </a>
    <span class="brand"><img src="ui/icon.svg" alt="" width="22" height="22" />Pumphouse</span>
    <nav aria-label="Main">
      <a href=${se.overview} aria-current=${o(void 0)}>Overview</a>
      <a href=${se.groups()} aria-current=${o("dead-letters")}>
        Dead letters ${n>0&&f`<span class="counter">${V(n)}</span>`}
      </a>
      <a href=${se.handlers} aria-current=${o("handlers")}>Handlers</a>
    </nav>
    <span class="caller"><${H} value=${e.name} />${e.tenant&&` \xB7 ${e.role}`}</span>
    <${Z} kind="quiet small" onClick=${()=>Gn()}>Sign out<//>
  </header>`}function Eh({status:{error:e,updatedAt:t}}){Hl();let n=hn((Date.now()-t)/1e3);return f`<div class="banner">
    <${Se} level="warning">
      <span role="alert">
        <strong>Connection lost:</strong> <${H} value=${e.message} />.
      </span>
      ${` The data is ${n} old. The page keeps trying.`}
    <//>
  </div>`}function Mh({route:e,status:t,summary:n}){let[o]=oa(s=>console.error(s)),[l,...r]=e.segments;return o?f`<${Ct} title="This view has failed" />
      <${Pe}
        error=${o}
        title="Reload the page, or use the commands. The error was"
      />`:l?l==="dead-letters"&&r.length<=1?f`<${Ua} page=${r[0]} query=${e.query} status=${t.data} />`:l==="handlers"&&r.length===0?f`<${Ja} status=${t.data} />`:l==="handlers"?f`<${Pu} name=${r.join("/")} status=${t.data} />`:f`<${Ct} title="Page not found" />
    <p><a href=${se.overview}>Go to the overview</a></p>`:f`<${Du} status=${t} summary=${n} />`}aa();Wi(f`<${Sh} />`,document.getElementById("app"));
